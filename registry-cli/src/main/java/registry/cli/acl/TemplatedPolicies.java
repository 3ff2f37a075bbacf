package registry.cli.acl;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.AclGrants.Variables;
import registry.api.AclPolicyTemplate;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;
import registry.common.hcl.HclParser;
import registry.common.os.TextFiles;
import tools.jackson.databind.JsonNode;

/**
 * The {@code registry acl templated-policy} subcommands, and the flags that attach templated policies to tokens and
 * roles. The syntax is that of Consul 1.17.
 */
public final class TemplatedPolicies {
    private TemplatedPolicies() {}

    public static void list(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Failed to retrieve the templated policies list",
                "/v1/acl/templated-policies",
                JsonNode.class,
                all -> all.propertyStream().map(Map.Entry::getKey).sorted().forEach(terminal::println));
    }

    public static void read(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.get("name").isEmpty()) {
            throw new CommandException("Must specify the -name parameter");
        }
        agent.show(
                "Error reading templated policy",
                UrlQuery.path("/v1/acl/templated-policy/name/", flags.get("name")),
                AclPolicyTemplate.class,
                template -> {
                    String schema = template.schema();
                    terminal.println("Name:            " + template.templateName());
                    terminal.println("Description:     " + template.description());
                    terminal.println("Input variables:" + variables(schema));
                    if (flags.isOn("meta")) {
                        terminal.println((schema.isEmpty() ? "" : "Schema:\n" + schema + "\n\n")
                                + "Raw Template:\n"
                                + template.template());
                    }
                });
    }

    private static String variables(String schema) {
        if (schema.isEmpty()) {
            return " None";
        }
        boolean isOptional = Json.tree(schema.getBytes(StandardCharsets.UTF_8))
                .path("required")
                .isEmpty();
        return "\n\tName: String - " + (isOptional ? "Optional" : "Required");
    }

    public static void preview(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        List<TemplatedPolicy> policies = of(flags, "name", "file");
        if (policies.size() != 1) {
            throw new CommandException("Specify exactly one templated policy with -name or -file");
        }
        TemplatedPolicy policy = policies.getFirst();
        String path = UrlQuery.path("/v1/acl/templated-policy/preview/", policy.templateName());
        byte[] variables = Json.write(Objects.requireNonNullElse(policy.templateVariables(), Map.of()));
        String errorPrefix = "Failed to generate the templated policy preview";
        AclKind.POLICY.show(agent.call(errorPrefix, "POST", path, new UrlQuery(), variables), flags, terminal);
    }

    /** Returns the templated policies that the flags of a create or update command specify. */
    static List<TemplatedPolicy> of(Flags flags, Terminal terminal) throws IOException {
        if (isGiven(flags, "append-") && isGiven(flags, "replace-")) {
            throw new CommandException(
                    "Cannot combine -append-templated-policy flags with -replace-templated-policy flags");
        }
        String prefix = isGiven(flags, "append-") ? "append-" : isGiven(flags, "replace-") ? "replace-" : "";
        if (flags.isGiven("var") && !flags.hasValue(prefix + "templated-policy")) {
            terminal.printError("Warning: -var has no effect unless another flag names a templated policy");
        }
        return of(flags, prefix + "templated-policy", prefix + "templated-policy-file");
    }

    /** Returns whether an update discards the existing templated policies. */
    static boolean replacesExisting(Flags flags) {
        return isGiven(flags, "replace-");
    }

    private static boolean isGiven(Flags flags, String prefix) {
        return flags.hasValue(prefix + "templated-policy") || flags.hasValue(prefix + "templated-policy-file");
    }

    private static List<TemplatedPolicy> of(Flags flags, String nameFlag, String fileFlag) throws IOException {
        var names = new ArrayList<String>();
        for (String text : flags.all("var")) {
            String[] parts = text.split(":", 2);
            if (parts.length != 2 || !parts[0].equalsIgnoreCase("name")) {
                throw new CommandException("Malformed -var argument: \"%s\", expected name:VALUE".formatted(text));
            }
            names.add(parts[1]);
        }
        var policies = new ArrayList<TemplatedPolicy>();
        for (String template : flags.hasValue(nameFlag) ? flags.all(nameFlag) : List.<String>of()) {
            for (String name : names.isEmpty() ? List.of("") : names) {
                policies.add(policy(template, name));
            }
        }
        if (!flags.get(fileFlag).isEmpty()) {
            policies.addAll(inFile(flags.get(fileFlag)));
        }
        return policies;
    }

    /** Reads blocks of the form {@code TemplatedPolicy "TEMPLATE" { Name = "NAME" }}. */
    private static List<TemplatedPolicy> inFile(String file) throws IOException {
        String text = TextFiles.read(Path.of(file));
        JsonNode root;
        try {
            root = text.stripLeading().startsWith("{")
                    ? Json.document(text.getBytes(StandardCharsets.UTF_8))
                    : HclParser.parse(text);
        } catch (HclParser.SyntaxException | IllegalArgumentException e) {
            throw new CommandException("Failed to parse %s: %s".formatted(file, e.getMessage()));
        }
        List<TemplatedPolicy> policies = oneOrMore(root.path("TemplatedPolicy"))
                .flatMap(JsonNode::propertyStream)
                .flatMap(block -> oneOrMore(block.getValue()).map(each -> policy(block.getKey(), name(each, file))))
                .toList();
        if (policies.isEmpty()) {
            throw new CommandException(
                    "%s contains no templated policy, expected TemplatedPolicy \"TEMPLATE\" { Name = \"NAME\" }"
                            .formatted(file));
        }
        return policies;
    }

    private static Stream<JsonNode> oneOrMore(JsonNode value) {
        return value.isArray() ? value.valueStream() : Stream.of(value);
    }

    private static String name(JsonNode variables, String file) {
        JsonNode name = variables.path(variables.has("name") ? "name" : "Name");
        if (!(variables.isObject() || variables.isNull()) || name.isContainer()) {
            throw new CommandException("Failed to parse %s: the variables are %s, expected { Name = \"NAME\" }"
                    .formatted(file, variables));
        }
        return name.asString("");
    }

    private static TemplatedPolicy policy(String template, String name) {
        return new TemplatedPolicy(template, name.isEmpty() ? null : new Variables(name), List.of());
    }
}
