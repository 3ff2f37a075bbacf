package registry.cli.acl;

import static registry.cli.client.AgentConnection.decode;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.api.AclDenial;
import registry.api.AclPolicy;
import registry.api.AclReplication;
import registry.api.AclTokenExpansion;
import registry.api.ErrorTexts;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.PolicyParser;
import registry.common.acl.Resource;
import registry.common.acl.Rule;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;

/**
 * The {@code registry acl} subcommands that clone a token, bootstrap the ACL system, set an agent token, list denials,
 * show or resume replication, and check a permission. The create, read, update, delete and list commands are in
 * {@link AclKind} for tokens, policies and roles, and in {@code AuthMethodCommands} for auth methods and binding rules.
 */
public final class AclCommands {
    private static final int MAX_BOOTSTRAP_RETRIES = 60;
    private static final long RETRY_DELAY_MILLIS = 500;

    private static final int EXIT_DENIED = 2;

    private AclCommands() {}

    public static void cloneToken(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error cloning token";

        String path = AclKind.TOKEN.path(AclKind.TOKEN.resolveId(flags, agent, errorPrefix));
        var body = Map.of("Description", flags.get("description"));
        AclKind.TOKEN.show(agent.putJson(errorPrefix, path + "/clone", body), flags, terminal);
    }

    public static void bootstrap(Flags flags, Terminal terminal, AgentConnection agent)
            throws IOException, InterruptedException {
        String errorPrefix = "Failed ACL bootstrapping";
        String file = flags.argument();
        byte[] body = Json.write(
                file.isEmpty()
                        ? Map.of()
                        : Map.of(
                                "BootstrapSecret",
                                terminal.text(file.equals("-") ? file : "@" + file)
                                        .strip()));
        String path = "/v1/acl/bootstrap";
        Response response = agent.send(errorPrefix, "PUT", path, new UrlQuery(), body);
        Optional<String> printedReason = Optional.empty();
        for (int i = 0; i < MAX_BOOTSTRAP_RETRIES && ErrorTexts.reportsNoLeader(response.text()); i++) {
            if (i == 0) {
                terminal.printError("Waiting for the servers to elect a leader ...");
            }
            Optional<String> reason = agent.noLeaderReason();
            if (reason.isPresent() && !reason.equals(printedReason)) {
                terminal.printError(reason.get());
                printedReason = reason;
            }
            Thread.sleep(RETRY_DELAY_MILLIS);
            response = agent.send(errorPrefix, "PUT", path, new UrlQuery(), body);
        }
        AclKind.TOKEN.show(agent.requireOk(errorPrefix, response), flags, terminal);
        if (!flags.isJson() && !flags.isOn("secret-only")) {
            terminal.printError("""
                    Store the SecretID securely. It grants full access to the cluster. Next steps:
                      read -rs CONSUL_HTTP_TOKEN && export CONSUL_HTTP_TOKEN    # paste the SecretID
                      registry acl denials      # list requests that lack a permission
                      registry acl token create -description "the app" -service-identity web\
                    """);
        }
    }

    public static void setAgentToken(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        if (flags.arguments().size() != 2) {
            throw CommandException.usageError("Expected two arguments: the type and the SecretID of the token");
        }
        String type = flags.arguments().getFirst();
        String source = flags.arguments().getLast();
        String secret = terminal.secret(source, "Token");
        if (secret.isEmpty() && !source.isEmpty()) {
            throw new CommandException(
                    "The token from \"%s\" is empty. To remove the agent's token, pass \"\".".formatted(source));
        }
        agent.putJson(
                "Failed to set ACL token \"%s\"".formatted(type),
                UrlQuery.path("/v1/agent/token/", type),
                Map.of("Token", secret));
        terminal.println("ACL token \"%s\" set successfully".formatted(type));
    }

    public static void denials(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show("Failed to retrieve ACL denials", "/v1/acl/denials", AclDenial[].class, all -> {
            if (all.length == 0) {
                terminal.printError("No ACL denials are recorded on this agent or on the current "
                        + "leader. Denials are not kept across restarts.");
                return;
            }
            var table = new TextTable(2).row("Count", "Last", "AccessorID", "Rule");
            for (AclDenial denial : all) {
                String accessor = denial.accessorId();
                boolean anonymous = accessor.equals(Authorizer.ANONYMOUS);
                table.row(
                        Long.toString(denial.count()),
                        denial.secondsAgo() + "s ago",
                        anonymous ? "anonymous" : accessor,
                        denial.rule());
            }
            terminal.println(table.text());
        });
    }

    public static void replication(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error querying ACL replication";
        String path = "/v1/acl/replication";
        if (flags.isOn("accept")) {
            agent.call(errorPrefix, "PUT", path, new UrlQuery());
            terminal.println("Replication will resume from the current state of the source datacenter.");
            return;
        }
        JsonNode response = agent.getJson(errorPrefix, path);
        if (flags.isJson()) {
            terminal.printJson(response);
            return;
        }
        AclReplication status = decode(response, AclReplication.class);
        String source = status.sourceDatacenter();
        if (source.isEmpty()) {
            terminal.println("ACL replication is not enabled in this datacenter.");
            return;
        }
        boolean hasSynced = !AclReplication.NEVER.equals(status.lastSuccess());
        long age = status.secondsAgo();
        terminal.println((hasSynced
                        ? "Replicating from %s. The last successful sync was %d s ago."
                        : "No successful sync from %s since the leader was elected %d s ago. The "
                                + "age of the replicated data is unknown.")
                .formatted(source, age));
        String error = status.lastErrorMessage();
        if (!error.isEmpty()) {
            terminal.println("Last error: " + error);
        }
        for (String conflict : status.conflicts()) {
            terminal.println("Not replicated: " + conflict);
        }
    }

    public static void check(Flags flags, Terminal terminal, AgentConnection agent) {
        List<String> args = flags.arguments();
        if (args.isEmpty() || args.size() > 2) {
            throw CommandException.usageError(
                    "Expected RESOURCE:ACCESS and an optional resource name. Example: service:write web");
        }
        Permission permission = parsePermission(args.getFirst(), args.size() == 2 ? args.get(1) : "");
        boolean hasTokenId = flags.isGiven("id") || flags.isGiven("accessor-id");
        if (hasTokenId && flags.isOn("self")) {
            throw CommandException.usageError("Specify either -self or the ID of a token, not both.");
        }
        String errorPrefix =
                hasTokenId ? "Error reading the token given by -id or -accessor-id" : "Error reading the current token";
        String id = hasTokenId ? AclKind.TOKEN.resolveId(flags, agent, errorPrefix) : "self";
        var query = new UrlQuery().add("expanded", "");
        var token = decode(agent.getJson(errorPrefix, AclKind.TOKEN.path(id), query), AclTokenExpansion.class);
        Decision decision = decide(token, permission);
        boolean isAllowed = decision.isAllowed();
        String verdict = "%s: %s, %s".formatted(permission, isAllowed ? "yes" : "no", decision.reason());
        if (flags.isJson()) {
            terminal.printJson(Json.mapper()
                    .createObjectNode()
                    .put("Allowed", isAllowed)
                    .put("Policy", decision.policy())
                    .put("Rule", decision.rule()));
        } else if (isAllowed) {
            terminal.println(verdict);
        } else {
            terminal.printError(verdict);
        }
        if (!isAllowed) {
            throw CommandException.silentExit(EXIT_DENIED);
        }
    }

    /**
     * The result of {@code acl check}.
     *
     * @param policy the name of the deciding policy, or null for the default policy
     * @param rule the deciding rule, or null for the default policy and for an unreadable policy
     */
    private record Decision(
            boolean isAllowed,
            @Nullable String policy,
            @Nullable String rule,
            String reason) {}

    private static Decision decide(AclTokenExpansion token, Permission permission) {
        var policyByRule = new HashMap<Rule, String>();
        for (AclPolicy policy : token.expandedPolicies()) {
            Optional<String> error = PolicyParser.findError(policy);
            if (error.isPresent()) {
                return new Decision(false, policy.name(), null, "because " + error.get());
            }
            PolicyParser.parseStored(policy.rules()).forEach(rule -> policyByRule.put(rule, policy.name()));
        }
        boolean allowsByDefault = token.defaultPolicy().equals("allow");
        CompiledPolicy rules = CompiledPolicy.of(policyByRule.keySet(), allowsByDefault);
        boolean isAllowed = rules.allows(permission);
        Rule rule = rules.decidingRule(permission);
        String policy = policyByRule.get(rule);
        return policy == null
                ? new Decision(isAllowed, null, null, "by the default policy")
                : new Decision(isAllowed, policy, rule.toString(), "by policy \"%s\": %s".formatted(policy, rule));
    }

    private static Permission parsePermission(String word, String name) {
        String[] parts = word.split(":", 2);
        Resource resource = Resource.of(parts[0]).orElse(null);
        AccessLevel access = parts.length == 2 ? AccessLevel.of(parts[1]).orElse(null) : null;
        if (resource == null || access == null || access == AccessLevel.DENY) {
            throw new CommandException(("Invalid permission \"%s\": expected RESOURCE:ACCESS, where RESOURCE is"
                            + " one of %s and ACCESS is read, list or write")
                    .formatted(word, List.of(Resource.values())));
        }
        return new Permission(resource, access, name);
    }
}
