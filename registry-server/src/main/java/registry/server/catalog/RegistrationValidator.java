package registry.server.catalog;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthCheckDefinition;
import registry.api.Node;
import registry.api.NodeService;
import registry.server.state.Keys;

/**
 * The validator of catalog registrations, which also fills in defaults. The rules are based on Consul 1.9.8.
 *
 * @param datacenter the default for registrations without a datacenter
 * @param typeOf derives a check's type from its definition; see {@code ServerConfig#typeOf}
 */
public record RegistrationValidator(String datacenter, Function<HealthCheckDefinition, String> typeOf) {
    private static final Set<String> ANY_ADDRESS = Set.of("0.0.0.0", "::", "[::]");
    private static final String MISSING_NODE_ERROR = "Must provide node";
    private static final Duration MAX_CLOCK_SKEW = Duration.ofDays(1);

    public CatalogRegistration complete(CatalogRegistration r) {
        if (r.address().isEmpty() && !r.skipNodeUpdate() && !r.node().isEmpty()) {
            throw ApiException.rejected("Must provide address if SkipNodeUpdate is not set");
        }
        return CatalogRegistration.on(
                complete(r.toNode(datacenter)),
                r.service() == null ? null : complete(r.node(), r.service()),
                r.checks().stream().map(check -> complete(r.node(), check)).toList(),
                r.skipNodeUpdate());
    }

    /** Validates a node and returns it with defaults filled in. */
    public Node complete(Node node) {
        if (node.node().isEmpty()) {
            throw ApiException.rejected(MISSING_NODE_ERROR);
        }
        checkNodeReference(node);
        return new Node(
                Keys.fold(node.id()),
                node.node(),
                node.address(),
                node.datacenter().isEmpty() ? datacenter : node.datacenter(),
                node.taggedAddresses(),
                node.meta(),
                node.locality(),
                0,
                node.modifyIndex());
    }

    /** Rejects a node that has a malformed ID, or neither an ID nor a name. */
    public static void checkNodeReference(Node node) {
        String id = node.id();
        if (id.isEmpty() && node.node().isEmpty()) {
            throw ApiException.rejected(MISSING_NODE_ERROR);
        }
        if (!id.isEmpty() && !Keys.isUuid(id)) {
            throw ApiException.rejected(
                    id.length() == Keys.UUID_LENGTH
                            ? "Bad node ID: uuid is improperly formatted"
                            : "Bad node ID: uuid string is wrong length");
        }
    }

    /** Validates a service instance and returns it with defaults filled in. */
    public NodeService complete(String node, NodeService s) {
        if (s.service().isEmpty()) {
            throw ApiException.rejected("Must provide service name with ID");
        }
        if (ANY_ADDRESS.contains(s.address())) {
            throw ApiException.rejected("Invalid service address");
        }
        String id = s.id().isEmpty() ? s.service() : s.id();
        MetadataValidator.check(
                "failed inserting service: Invalid Service Meta for node " + node + " and serviceID " + id, s.meta());
        return s.with(n -> {
            n.id = id;
            n.taggedAddresses =
                    s.taggedAddresses() == null || s.taggedAddresses().isEmpty() ? null : s.taggedAddresses();
            n.createIndex = 0;
        });
    }

    /**
     * Returns the time of a check's last status change, as reported by the agent. Returns null if that time is missing,
     * before 1970, or more than a day in the future. If the result is null, the catalog uses the leader's time instead.
     * An implausible time is not an error, because an agent with a wrong clock must still be able to report check
     * results.
     */
    private static @Nullable Instant plausible(@Nullable Instant since) {
        return since == null
                        || since.isBefore(Instant.EPOCH)
                        || since.isAfter(Instant.now().plus(MAX_CLOCK_SKEW))
                ? null
                : since;
    }

    /** Validates a check and returns it with defaults filled in. */
    public HealthCheck complete(String node, HealthCheck c) {
        if (!c.node().isEmpty() && !Keys.fold(c.node()).equals(Keys.fold(node))) {
            throw ApiException.rejected("check node \"%s\" does not match node \"%s\"", c.node(), node);
        }
        String id = c.checkId().isEmpty() ? c.name() : c.checkId();
        if (id.isEmpty()) {
            throw ApiException.rejected("failed inserting check: Must provide a check ID or name");
        }
        if (HealthChange.isReservedId(id)) {
            throw ApiException.badRequest(HealthChange.RESERVED_ID_ERROR);
        }
        if (c.definition().sessionName() != null) {
            throw ApiException.badRequest(
                    "check \"%s\": Definition.SessionName is set, but session checks are not supported; remove the field",
                    id);
        }
        return c.with(check -> {
            check.node = node;
            check.checkId = id;
            check.status = c.status().isEmpty() ? HealthCheck.CRITICAL : c.status();
            check.since = plausible(c.since());
            check.serviceName = "";
            check.serviceTags = List.of();
            check.type = c.type().isEmpty() ? typeOf.apply(c.definition()) : c.type();
            check.createIndex = 0;
        });
    }
}
