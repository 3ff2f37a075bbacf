package registry.agent.migration;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import registry.agent.check.CheckDefinition;
import registry.agent.config.AgentConfig;
import registry.agent.config.DownPolicy;
import registry.agent.local.CheckIds;
import registry.api.HealthCheck;
import registry.api.duration.GoDuration;
import tools.jackson.databind.JsonNode;

/**
 * The part of the {@link MigrationCheck} that warns about settings and checks that behave differently after the switch.
 * A key that needs a warning for every value but its default is marked {@code missing} in {@code settings.txt} instead.
 *
 * @param settings the merged settings, including those that the agent ignores
 */
record SettingsCheck(AgentConfig config, JsonNode settings, Collection<String> warnings) {
    void run() {
        checkTiming();
        checkHostIdentity();
        if (config.acl().server().enabled()) {
            checkAcls();
        }
        for (CheckDefinition check : CheckIds.ofFiles(config.definitions())) {
            checkGrpcPorts(check);
            checkLongTtl(check);
        }
    }

    private void checkTiming() {
        if (exceeds("/gossip_lan/probe_timeout", Duration.ofMillis(500))) {
            Duration pause = config.gossip().failureTimeouts().toleratedPause();
            warnings.add(("gossip_lan.probe_timeout has no effect. A node that is silent for more than %s "
                            + "fails, leaves DNS and loses its locks. If hosts pause for longer, "
                            + "raise gossip_lan.probe_interval on all agents")
                    .formatted(GoDuration.format(pause)));
        }
        if (exceeds("/performance/rpc_hold_timeout", Duration.ofSeconds(7))) {
            warnings.add("performance.rpc_hold_timeout has no effect, so requests fail after about "
                    + "7 seconds without a leader. Make sure that applications retry them");
        }
        if (config.node().server() && exceeds("/performance/leave_drain_time", Duration.ofSeconds(5))) {
            warnings.add("performance.leave_drain_time has no effect, so this server leaves without a "
                    + "drain period. Move its HTTP and DNS clients to another agent before it leaves");
        }
    }

    /** Returns false if the setting is absent or is not a duration. */
    private boolean exceeds(String pointer, Duration consulDefault) {
        try {
            return GoDuration.parse(settings.at(pointer).asString("")).compareTo(consulDefault) > 0;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    private void checkHostIdentity() {
        if (!settings.path("disable_host_node_id").asBoolean(true)
                && config.node().id().isEmpty()) {
            warnings.add("disable_host_node_id = false has no effect, so this host gets a new random "
                    + "node ID whenever its data directory is empty. If the ID must not change, set node_id");
        }
        // Checks that are registered through the API are affected too, so warn without a check.
        if (settings.path("enable_agent_tls_for_checks").asBoolean()) {
            warnings.add("With enable_agent_tls_for_checks, older Consul versions verify server_name or "
                    + "the node name. registry verifies the host name or address of the "
                    + "check's target, so the check fails if the certificate lacks it. "
                    + "Set tls_server_name on such checks when you switch");
        }
    }

    private void checkAcls() {
        if (config.acl().downPolicy() == DownPolicy.DENY) {
            warnings.add("With acl.down_policy = \"deny\", this agent rejects requests as soon as it "
                    + "loses the servers, regardless of acl.token_ttl. TTL checks can then "
                    + "expire and release their locks. To prevent that, use \"extend-cache\"");
        }
        if (!settings.path("acl_enforce_version_8").asBoolean(true)) {
            warnings.add("acl_enforce_version_8 = false has no effect, so tokens without node, agent "
                    + "and session rules can be denied or get empty results. Add these rules to their policies");
        }
        boolean consulReplicatesTokens = settings.at("/acl/enable_token_replication")
                .asBoolean(settings.path("enable_acl_replication").asBoolean()
                        || !settings.path("acl_replication_token").asString("").isEmpty());
        if (!config.wan().primary().isEmpty() && !consulReplicatesTokens) {
            warnings.add("This secondary datacenter stores all global tokens after the switch, even "
                    + "without acl.enable_token_replication. Grant acl = \"write\" to "
                    + "acl.tokens.replication, or nothing is replicated and the primary's tokens are rejected here");
        }
    }

    private void checkGrpcPorts(CheckDefinition check) {
        for (String key : List.of("grpc", "grpc_tls")) {
            int port = settings.path("ports").path(key).asInt();
            if (port > 0 && connectsTo(check, port)) {
                warnings.add(("Check \"%s\" connects to port %d (ports.%s), which registry does not open. "
                                + "If its target is an agent, remove the check, because it would keep %s out of DNS")
                        .formatted(check.id(), port, key, affectedServices(check)));
            }
        }
    }

    private static boolean connectsTo(CheckDefinition check, int port) {
        String address = "(\\w+://)?[^/]*:" + port + "(/.*)?";
        return Stream.of("tcp", "grpc", "h2ping", "http")
                .map(field -> check.kindMembers().get(field))
                .anyMatch(target -> target != null && target.asString("").matches(address));
    }

    private void checkLongTtl(CheckDefinition check) {
        Duration ttl = check.ttl();
        boolean startsCritical = check.status().isEmpty() || check.status().equals(HealthCheck.CRITICAL);
        if (startsCritical && ttl != null && check.hasLongTtl()) {
            warnings.add(("Check \"%s\" has a TTL of %s and starts as critical, because its last result is "
                            + "not imported. It keeps %s out of DNS until its next update. "
                            + "Update it right after the switch, or set its status to \"passing\"")
                    .formatted(check.id(), GoDuration.format(ttl), affectedServices(check)));
        }
    }

    private static String affectedServices(CheckDefinition check) {
        return check.serviceId().isEmpty()
                ? "all services of this node"
                : "service \"%s\"".formatted(check.serviceId());
    }
}
