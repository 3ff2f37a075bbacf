package registry.it.histories;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import tools.jackson.databind.JsonNode;

/** The ACL tokens of a {@link Site}. Without ACLs, each secret is empty. Any thread may call {@link #secret}. */
final class Tokens {
    enum Holder {
        APPLICATIONS,
        AGENTS,
        HAPROXY,
        NOTIFICATIONS
    }

    private final Map<Holder, JsonNode> tokens = new ConcurrentHashMap<>();

    void create(Member server, Member balancerHost) {
        createWithRules(server, Holder.APPLICATIONS, "write");
        createWithRules(server, Holder.AGENTS, "read");
        createFromTemplate(
                server,
                Holder.HAPROXY,
                Map.of(
                        "TemplateName",
                        "builtin/registry-haproxy",
                        "TemplateVariables",
                        Map.of("Name", balancerHost.name)));
        createFromTemplate(server, Holder.NOTIFICATIONS, Map.of("TemplateName", "builtin/notifications"));
    }

    private void createWithRules(Member server, Holder holder, String serviceAccess) {
        String rules = """
                node_prefix "" { policy = "write" }
                service_prefix "" { policy = "%s" }
                """.formatted(serviceAccess);
        server.call("PUT", "/v1/acl/policy", Map.of("Name", holder.name(), "Rules", rules));
        tokens.put(
                holder,
                server.call("PUT", "/v1/acl/token", Map.of("Policies", List.of(Map.of("Name", holder.name())))));
    }

    private void createFromTemplate(Member server, Holder holder, Map<String, ?> template) {
        tokens.put(holder, server.call("PUT", "/v1/acl/token", Map.of("TemplatedPolicies", List.of(template))));
    }

    String secret(Holder holder) {
        JsonNode token = tokens.get(holder);
        return token == null ? "" : token.path("SecretID").asString();
    }

    /** Replaces a token as in "Revoke or rotate a token" in docs/guides/acl-tokens.md. */
    void rotate(Member server, Holder holder, Runnable switchClients) {
        String oldToken =
                "/v1/acl/token/" + tokens.get(holder).path("AccessorID").asString();
        tokens.put(holder, server.call("PUT", oldToken + "/clone", Map.of()));
        switchClients.run();
        server.call("DELETE", oldToken, Map.of());
    }
}
