package registry.consul;

import com.google.re2j.PatternSyntaxException;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.api.PreparedQuery;
import registry.api.PreparedQuery.Failover;
import registry.api.PreparedQuery.FailoverTarget;
import registry.api.json.Json;
import registry.common.filter.BoundedRegex;
import registry.server.preparedquery.QueryTable;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;

/** The part of {@link ExportAdapter} that handles prepared queries. Consul compiles each template during a restore. */
final class QueryExporter {
    /** Matches the start of a named group, and the parts of an RE2 expression in which that text is a literal. */
    private static final Pattern GROUP_OR_LITERAL =
            Pattern.compile("(?s)\\(\\?<|\\\\Q.*?(?:\\\\E|\\z)|\\\\.|\\[\\^?]?(?:\\[:\\^?\\w+:]|\\\\.|[^]])*+]");

    /** Matches a Unicode class, except the general categories and the scripts that every version of Go knows. */
    private static final Pattern RARE_SCRIPT = Pattern.compile(
            "\\\\[pP]\\{\\^?+(?!(?:[CLMNPSZ][a-z]?|Any|Arabic|Cyrillic|Greek|Han|Hangul|Hebrew|Hiragana|Katakana|Latin)})");

    /** Matches a counted repetition of a group or of another counted repetition. */
    private static final Pattern OUTER_REPETITION = Pattern.compile("[)}]\\{\\d");

    /** Go's limit for the product of nested repetition counts, which RE2/J does not enforce. */
    private static final int MAX_REPETITIONS = 1000;

    /** Matches a string that HIL, Consul's template language, is certain to accept. */
    private static final Pattern HIL = Pattern.compile(
            "(?:\\$\\$|\\$\\{[ \\t\\n]*(?:name\\.(?:full|prefix|suffix)|agent\\.segment|match\\( *-?(?:0|[1-9]\\d*) *\\))"
                    + "[ \\t\\n]*}|\\$(?!\\{)|[^$\\x{FFFD}])*+");

    private QueryExporter() {}

    static void adapt(Tx tx, Consumer<String> warnings) {
        for (PreparedQuery query : tx.before().table(QueryTable.QUERIES).rows().values()) {
            if (query.isTemplate()
                    && !(isPortable(query.template().regexp())
                            && isHil(Json.mapper().valueToTree(query.service())))) {
                tx.delete(QueryTable.QUERIES, query.id());
                warnings.accept(("omitted the prepared query \"%s\" (%s): Consul may fail to compile its template; "
                                + "create the query again in Consul")
                        .formatted(query.name(), query.id()));
            } else {
                tx.put(QueryTable.QUERIES, withOldSyntax(query));
            }
        }
    }

    private static boolean isPortable(String regexp) {
        return !RARE_SCRIPT.matcher(regexp).find()
                && (!OUTER_REPETITION.matcher(regexp).find() || isSmall(regexp));
    }

    /** Each repetition takes at least one instruction, so a small program cannot exceed Go's limit. */
    private static boolean isSmall(String regexp) {
        try {
            return BoundedRegex.compile(regexp).programSize() <= MAX_REPETITIONS;
        } catch (PatternSyntaxException e) {
            // The registry's API rejects this expression, so it was imported from Consul.
            return true;
        }
    }

    private static boolean isHil(JsonNode value) {
        return value.isString()
                ? HIL.matcher(value.stringValue()).matches()
                : value.valueStream().allMatch(QueryExporter::isHil);
    }

    private static PreparedQuery withOldSyntax(PreparedQuery query) {
        PreparedQuery.Template template = query.template();
        String regexp = GROUP_OR_LITERAL.matcher(template.regexp()).replaceAll(QueryExporter::withOldGroupSyntax);
        PreparedQuery.ServiceQuery service = query.service();
        return new PreparedQuery(
                query.id(),
                query.name(),
                query.session(),
                query.token(),
                new PreparedQuery.Template(template.type(), regexp, template.removeEmptyTags()),
                new PreparedQuery.ServiceQuery(
                        service.service(),
                        withoutTargets(service.failover()),
                        service.onlyPassing(),
                        service.ignoreCheckIds(),
                        service.near(),
                        service.tags(),
                        service.nodeMeta(),
                        service.serviceMeta(),
                        service.connect()),
                query.dns(),
                query.createIndex(),
                query.modifyIndex());
    }

    /** Older versions of Go know only {@code (?P<name>…)}. */
    private static String withOldGroupSyntax(MatchResult token) {
        return token.group().equals("(?<") ? "(?P<" : Matcher.quoteReplacement(token.group());
    }

    /** Moves the failover targets to {@code Datacenters}, because Consul 1.9.8 would ignore them. */
    private static Failover withoutTargets(Failover failover) {
        List<FailoverTarget> targets = failover.targets();
        if (targets == null || targets.isEmpty()) {
            return failover;
        }
        List<String> datacenters = Objects.requireNonNullElse(failover.datacenters(), List.of());
        return new Failover(
                failover.nearestN(),
                Stream.concat(datacenters.stream(), targets.stream().map(FailoverTarget::datacenter))
                        .toList(),
                null);
    }
}
