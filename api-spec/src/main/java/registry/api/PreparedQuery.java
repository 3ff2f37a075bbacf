package registry.api;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A stored query for healthy service instances, which can be executed by ID or name over HTTP and DNS.
 *
 * @param session the session whose invalidation deletes the query, or an empty string
 * @param token the ACL token with which the query is executed, or an empty string to use the caller's token
 */
public record PreparedQuery(
        String id,
        String name,
        String session,
        String token,
        Template template,
        ServiceQuery service,
        Dns dns,
        long createIndex,
        long modifyIndex) {
    /**
     * The template settings, which let one query match many query names.
     *
     * @param type {@link #NAME_PREFIX_MATCH}, or an empty string if the query is not a template
     * @param regexp an optional RE2 expression that is matched against the requested name. In the query,
     *     {@code ${match(N)}} expands to capture group N.
     */
    public record Template(String type, String regexp, boolean removeEmptyTags) {
        public static final String NAME_PREFIX_MATCH = "name_prefix_match";
        public static final Template NONE = new Template("", "", false);
    }

    /**
     * The criteria that select the instances.
     *
     * @param ignoreCheckIds the checks that are ignored when the health of an instance is evaluated
     * @param near the name of the node whose instances are listed first, or an empty string for no preference. The
     *     value {@code _agent} stands for the agent that received the request, and {@code _ip} for the node that has
     *     the client's IP address. All other instances are in random order.
     * @param tags the tags that an instance must have. A tag with the prefix {@code !} must be absent.
     */
    public record ServiceQuery(
            String service,
            Failover failover,
            boolean onlyPassing,
            @Nullable List<String> ignoreCheckIds,
            String near,
            @Nullable List<String> tags,
            @Nullable Map<String, String> nodeMeta,
            @Nullable Map<String, String> serviceMeta,
            boolean connect) {
        public static final ServiceQuery NONE = new ServiceQuery(
                /* service= */ "",
                Failover.NONE,
                /* onlyPassing= */ false,
                /* ignoreCheckIds= */ null,
                /* near= */ "",
                /* tags= */ null,
                /* nodeMeta= */ null,
                /* serviceMeta= */ null,
                /* connect= */ false);

        public ServiceQuery {
            failover = failover == null ? Failover.NONE : failover;
        }
    }

    /** The datacenters to query if the local datacenter has no healthy instance. */
    public record Failover(
            int nearestN,
            @Nullable List<String> datacenters,

            @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
            List<FailoverTarget> targets) {
        public static final Failover NONE = new Failover(0, null, null);
    }

    /** A failover datacenter, in the form that Consul 1.13 introduced. */
    public record FailoverTarget(String datacenter) {}

    /**
     * The DNS settings of a query.
     *
     * @param ttl the TTL of the records as a Go duration, or an empty string to use the service's TTL
     */
    public record Dns(String ttl) {
        public static final Dns NONE = new Dns("");
    }

    public PreparedQuery {
        template = template == null ? Template.NONE : template;
        service = service == null ? ServiceQuery.NONE : service;
        dns = dns == null ? Dns.NONE : dns;
    }

    public PreparedQuery withId(String newId) {
        return new PreparedQuery(newId, name, session, token, template, service, dns, createIndex, modifyIndex);
    }

    public PreparedQuery withSession(String newSession) {
        return new PreparedQuery(id, name, newSession, token, template, service, dns, createIndex, modifyIndex);
    }

    public PreparedQuery withToken(String newToken) {
        return new PreparedQuery(id, name, session, newToken, template, service, dns, createIndex, modifyIndex);
    }

    /** Returns a copy with the given selection criteria. */
    public PreparedQuery withService(ServiceQuery newService) {
        return new PreparedQuery(id, name, session, token, template, newService, dns, createIndex, modifyIndex);
    }

    public PreparedQuery withIndexes(long created, long modified) {
        return new PreparedQuery(id, name, session, token, template, service, dns, created, modified);
    }

    /**
     * Returns whether this query is a template. A template matches every requested name that has the template's name as
     * a prefix.
     */
    @JsonIgnore
    public boolean isTemplate() {
        return !template.type.isEmpty();
    }
}
