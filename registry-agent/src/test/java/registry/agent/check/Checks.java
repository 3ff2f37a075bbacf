package registry.agent.check;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import registry.agent.local.FakeServers;
import registry.agent.outbound.OutboundTls;
import registry.api.json.Json;
import tools.jackson.databind.node.ObjectNode;

/** A factory of check definitions for tests. The name of each check is the same as its ID. */
public final class Checks {
    private Checks() {}

    /** Returns a check whose JSON fields are set by {@code fields}. */
    public static CheckDefinition check(String id, Consumer<ObjectNode> fields) {
        return Json.of(
                CheckDefinition.class,
                check -> fields.accept(check.put("ID", id).put("Name", id)));
    }

    private static CheckDefinition ttl(String id, Duration ttl, Consumer<ObjectNode> fields) {
        return check(id, check -> fields.accept(check.putPOJO("TTL", ttl)));
    }

    public static CheckDefinition ttl(String id, Duration ttl) {
        return ttl(id, ttl, check -> {});
    }

    public static CheckDefinition ttl(String id, Duration ttl, String status) {
        return ttl(id, ttl, check -> check.put("Status", status));
    }

    public static CheckDefinition reaped(String id, Duration ttl, Duration after) {
        return ttl(id, ttl, check -> check.putPOJO("DeregisterCriticalServiceAfter", after));
    }

    public static CheckDefinition sized(String id, Duration ttl, int outputMaxSize) {
        return ttl(id, ttl, check -> check.put("OutputMaxSize", outputMaxSize));
    }

    public static CheckDefinition script(String id, Duration interval, String script) {
        return script(id, interval, script, check -> {});
    }

    static CheckDefinition script(String id, Duration interval, String script, Consumer<ObjectNode> fields) {
        return check(
                id,
                check -> fields.accept(
                        check.putPOJO("Args", List.of("/bin/sh", "-c", script)).putPOJO("Interval", interval)));
    }

    public static CheckDefinition tcp(String id, Duration interval, String address) {
        return check(id, check -> check.put("TCP", address).putPOJO("Interval", interval));
    }

    public static CheckDefinition alias(String id, String node, String service) {
        return check(id, check -> check.put("AliasNode", node).put("AliasService", service));
    }

    static Check.Context context(OutboundTls.Options tls, Duration timeout, int maxBytes) {
        return new Check.Context(check("c", c -> {}), tls, timeout, maxBytes, new FakeServers());
    }

    /** Returns a copy of {@code check} that belongs to the service with the given ID. */
    public static CheckDefinition onService(CheckDefinition check, String serviceId) {
        return check.withIdentity(check.id(), check.name(), serviceId);
    }
}
