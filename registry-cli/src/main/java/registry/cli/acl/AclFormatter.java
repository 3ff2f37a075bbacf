package registry.cli.acl;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.AclGrants.Variables;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.AclTokenExpansion;

/** Formats tokens, policies and roles as the Consul CLI does. */
final class AclFormatter {
    private static final String INDENT = "   ";
    private static final int LABEL_WIDTH = 14;
    private static final int TOKEN_LABEL_WIDTH = 18;

    private AclFormatter() {}

    /** Returns {@code LABEL: value}, padded with spaces so that the value starts at offset {@code width}. */
    private static String line(int width, String label, String value) {
        return (label + ":").concat(" ".repeat(width - label.length() - 1)) + value;
    }

    static String token(AclToken token, boolean meta) {
        var lines = new ArrayList<String>();
        lines.add(line(TOKEN_LABEL_WIDTH, "AccessorID", token.accessorId()));
        if (!token.secretId().isEmpty()) {
            lines.add(line(TOKEN_LABEL_WIDTH, "SecretID", token.secretId()));
        }
        lines.add(line(TOKEN_LABEL_WIDTH, "Description", token.description()));
        lines.add(line(TOKEN_LABEL_WIDTH, "Local", String.valueOf(token.local())));
        if (!token.authMethod().isEmpty()) {
            lines.add(line(TOKEN_LABEL_WIDTH, "Auth Method", token.authMethod()));
        }
        lines.add(line(TOKEN_LABEL_WIDTH, "Create Time", time(token.createTime())));
        if (!token.expirationTime().isEmpty()) {
            lines.add(line(TOKEN_LABEL_WIDTH, "Expiration Time", time(token.expirationTime())));
        }
        addMeta(lines, TOKEN_LABEL_WIDTH, token, meta);
        addGrants(lines, token.grants(), token.roles());
        return String.join("\n", lines);
    }

    /** Formats the lines that follow a token. There are none unless the token was expanded. */
    static String expansion(AclTokenExpansion expansion) {
        var text = new StringBuilder();
        if (!expansion.defaultPolicy().isEmpty()) {
            text.append("\nEffective Policies:");
            for (AclPolicy policy : expansion.expandedPolicies()) {
                text.append("\n" + INDENT + "Policy Name: ").append(policy.name());
                policy.rules()
                        .lines()
                        .forEach(rule -> text.append("\n" + INDENT + INDENT).append(rule));
            }
            text.append("\nDefault Policy: ").append(expansion.defaultPolicy());
        }
        return text.toString();
    }

    /** Converts an RFC 3339 time to Go's default time format, in UTC and without fractional seconds. */
    private static String time(String text) {
        return text.isEmpty() ? "" : Instant.parse(text).toString().replaceFirst("T([0-9:]+).*", " $1 +0000 UTC");
    }

    private static void addMeta(List<String> lines, int width, AclObject<?> object, boolean meta) {
        if (meta) {
            byte[] hash = Base64.getDecoder().decode(object.hash());
            lines.add(line(width, "Hash", HexFormat.of().formatHex(hash)));
            lines.add(line(width, "Create Index", Long.toString(object.createIndex())));
            lines.add(line(width, "Modify Index", Long.toString(object.modifyIndex())));
        }
    }

    private static void addGrants(List<String> lines, AclGrants grants, List<Link> roles) {
        addSection(lines, "Policies", grants.policies(), AclFormatter::link);
        addSection(lines, "Roles", roles, AclFormatter::link);
        addSection(
                lines,
                "Service Identities",
                grants.serviceIdentities(),
                each -> "%s (Datacenters: %s)".formatted(each.serviceName(), listOrAll(each.datacenters())));
        addSection(
                lines,
                "Node Identities",
                grants.nodeIdentities(),
                each -> "%s (Datacenter: %s)".formatted(each.nodeName(), each.datacenter()));
        addSection(lines, "Templated Policies", grants.templatedPolicies(), AclFormatter::templatedPolicy);
    }

    private static <T> void addSection(
            List<String> lines, String label, List<T> entries, Function<T, String> formatter) {
        if (!entries.isEmpty()) {
            lines.add(label + ":");
            entries.forEach(each -> lines.add(INDENT + formatter.apply(each)));
        }
    }

    private static String link(Link link) {
        return link.id() + " - " + link.name();
    }

    private static String templatedPolicy(TemplatedPolicy policy) {
        var lines = new ArrayList<>(List.of(policy.templateName()));
        Variables variables = policy.templateVariables();
        if (variables != null && !variables.name().isEmpty()) {
            lines.add("Name: " + variables.name());
        }
        lines.add("Datacenters: " + listOrAll(policy.datacenters()));
        return String.join("\n" + INDENT + INDENT, lines);
    }

    private static String listOrAll(List<String> datacenters) {
        return datacenters.isEmpty() ? "all" : String.join(", ", datacenters);
    }

    /** Formats a policy. A list entry omits the rules. */
    static String policy(AclPolicy policy, boolean meta, boolean isListEntry) {
        var lines = new ArrayList<String>();
        lines.add(line(LABEL_WIDTH, "Description", policy.description()));
        lines.add(line(LABEL_WIDTH, "Datacenters", String.join(", ", policy.datacenters())));
        addMeta(lines, LABEL_WIDTH, policy, meta);
        if (!isListEntry) {
            lines.add("Rules:");
            lines.add(policy.rules());
        }
        return withIdAndName(policy.id(), policy.name(), lines, isListEntry);
    }

    static String role(AclRole role, boolean meta, boolean isListEntry) {
        var lines = new ArrayList<String>();
        lines.add(line(LABEL_WIDTH, "Description", role.description()));
        addMeta(lines, LABEL_WIDTH, role, meta);
        addGrants(lines, role.grants(), List.of());
        return withIdAndName(role.id(), role.name(), lines, isListEntry);
    }

    private static String withIdAndName(String id, String name, List<String> fields, boolean isListEntry) {
        List<String> first = isListEntry
                ? List.of(name + ":", line(LABEL_WIDTH, "ID", id))
                : List.of(line(LABEL_WIDTH, "ID", id), line(LABEL_WIDTH, "Name", name));
        return Stream.concat(first.stream(), fields.stream())
                .collect(Collectors.joining(isListEntry ? "\n" + INDENT : "\n"));
    }
}
