package registry.cli.acl;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;

/** Formats tokens, policies and roles as the Consul CLI does. */
final class AclFormatter {
    private static final String INDENT = "   ";
    private static final List<String> GRANTS =
            List.of(
                    "Policies",
                    "Roles",
                    "Service Identities",
                    "Node Identities",
                    "Templated Policies");

    private AclFormatter() {}

    /**
     * Returns {@code LABEL: value}, padded with spaces so that the value starts at offset {@code
     * width}.
     */
    private static String line(int width, String label, String value) {
        return (label + ":").concat(" ".repeat(width - label.length() - 1)) + value;
    }

    static String token(JsonNode token, boolean meta) {
        var lines = new ArrayList<String>();
        lines.add(line(18, "AccessorID", token.path("AccessorID").asText()));
        if (token.has("SecretID")) {
            lines.add(line(18, "SecretID", token.path("SecretID").asText()));
        }
        lines.add(line(18, "Description", token.path("Description").asText()));
        lines.add(line(18, "Local", token.path("Local").asText()));
        if (token.has("AuthMethod")) {
            lines.add(line(18, "Auth Method", token.path("AuthMethod").asText()));
        }
        lines.add(line(18, "Create Time", time(token.path("CreateTime").asText())));
        if (token.has("ExpirationTime")) {
            lines.add(line(18, "Expiration Time", time(token.path("ExpirationTime").asText())));
        }
        addMeta(lines, 18, token, meta);
        addGrants(lines, token);
        if (token.has("ExpandedPolicies")) {
            addExpandedPolicies(lines, token);
        }
        return String.join("\n", lines);
    }

    private static void addExpandedPolicies(List<String> lines, JsonNode token) {
        lines.add("Effective Policies:");
        for (JsonNode policy : token.path("ExpandedPolicies")) {
            lines.add(INDENT + "Policy Name: " + policy.path("Name").asText());
            policy.path("Rules")
                    .asText()
                    .lines()
                    .forEach(rule -> lines.add(INDENT + INDENT + rule));
        }
        lines.add("Default Policy: " + token.path("AgentACLDefaultPolicy").asText());
    }

    /** Converts an RFC 3339 time in UTC to Go's default time format, without fractional seconds. */
    private static String time(String text) {
        return text.replaceFirst("T([0-9:]+).*", " $1 +0000 UTC");
    }

    private static void addMeta(List<String> lines, int width, JsonNode object, boolean meta) {
        if (meta) {
            byte[] hash = Base64.getDecoder().decode(object.path("Hash").asText());
            lines.add(line(width, "Hash", HexFormat.of().formatHex(hash)));
            lines.add(line(width, "Create Index", object.path("CreateIndex").asText()));
            lines.add(line(width, "Modify Index", object.path("ModifyIndex").asText()));
        }
    }

    private static void addGrants(List<String> lines, JsonNode object) {
        for (String label : GRANTS) {
            JsonNode grants = object.path(label.replace(" ", ""));
            if (!grants.isEmpty()) {
                lines.add(label + ":");
                grants.forEach(each -> lines.add(INDENT + grant(each)));
            }
        }
    }

    private static String grant(JsonNode grant) {
        if (grant.has("ServiceName")) {
            String datacenters = join(grant.path("Datacenters"), "all");
            return grant.path("ServiceName").asText() + " (Datacenters: " + datacenters + ")";
        }
        if (grant.has("NodeName")) {
            String datacenter = grant.path("Datacenter").asText();
            return grant.path("NodeName").asText() + " (Datacenter: " + datacenter + ")";
        }
        if (grant.has("TemplateName")) {
            String name = grant.at("/TemplateVariables/Name").asText();
            String next = "\n" + INDENT + INDENT;
            return grant.path("TemplateName").asText()
                    + (name.isEmpty() ? "" : next + "Name: " + name)
                    + next
                    + "Datacenters: "
                    + join(grant.path("Datacenters"), "all");
        }
        return grant.path("ID").asText() + " - " + grant.path("Name").asText();
    }

    private static String join(JsonNode list, String ifEmpty) {
        var texts = new ArrayList<String>();
        list.forEach(each -> texts.add(each.asText()));
        return texts.isEmpty() ? ifEmpty : String.join(", ", texts);
    }

    /** Formats a single policy or role. The output for a policy includes its rules. */
    static String policyOrRole(JsonNode object, boolean meta) {
        List<String> lines = lines(object, meta);
        lines.add(1, line(14, "Name", object.path("Name").asText()));
        if (object.has("Rules")) {
            lines.add("Rules:");
            lines.add(object.path("Rules").asText());
        }
        return String.join("\n", lines);
    }

    /** Formats a policy or role as a list entry: its name, followed by its indented fields. */
    static String listEntry(JsonNode object, boolean meta) {
        return object.path("Name").asText()
                + ":\n"
                + INDENT
                + String.join("\n" + INDENT, lines(object, meta));
    }

    private static List<String> lines(JsonNode object, boolean meta) {
        var lines = new ArrayList<String>();
        lines.add(line(14, "ID", object.path("ID").asText()));
        lines.add(line(14, "Description", object.path("Description").asText()));
        if (object.has("Datacenters") || object.has("Rules")) {
            lines.add(line(14, "Datacenters", join(object.path("Datacenters"), "")));
        }
        addMeta(lines, 14, object, meta);
        addGrants(lines, object);
        return lines;
    }
}
