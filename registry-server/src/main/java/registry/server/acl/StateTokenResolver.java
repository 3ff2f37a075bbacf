package registry.server.acl;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.Node;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.PolicyParser;
import registry.common.acl.ResolvedToken;
import registry.common.identity.MembershipView;
import registry.common.limit.MemoryBudget;
import registry.common.task.Clock;
import registry.common.util.BoundedCache;
import registry.server.catalog.CatalogTable;
import registry.server.rpc.TokenResolver;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * A resolver that looks up a token's secret in the replicated state and returns the token's permissions. This class is
 * thread-safe.
 */
public final class StateTokenResolver implements TokenResolver {
    /** The gossip metadata key under which a member announces the digest of its node token. */
    public static final String NODE_METADATA_KEY = MembershipView.NODE_TOKEN;

    private static final int MAX_CACHE_SIZE = 10_000;

    /** The estimated memory of compiled rules, in addition to their share per character. */
    private static final long RULES_OVERHEAD_BYTES = 2 << 10;

    /** The estimated memory of a policy's text and compiled rules, per character of the text. */
    private static final long BYTES_PER_POLICY_CHARACTER = 6;

    private final String datacenter;
    private final DefaultPolicy defaultPolicy;
    private final Function<String, List<Claim>> nodes;
    private final Clock clock;

    /**
     * A cache of resolved tokens. It is valid only while the ACL index equals {@code index}.
     *
     * @param callers the authorizers, keyed by token secret. Node tokens are not cached, because their permissions also
     *     depend on gossip and the catalog.
     */
    private record ResolutionCache(long index, Map<String, Caller> callers) {}

    private record Caller(Authorizer authorizer, Instant expiresAt) {}

    /**
     * A gossip member's claim to a node token, made by announcing the digest of the token's secret.
     *
     * @param isTrusted whether the claim may grant permissions. This is true if gossip authenticates members, or if the
     *     member is this server.
     */
    public record Claim(String node, String nodeId, boolean isTrusted) {}

    private volatile ResolutionCache cache = new ResolutionCache(-1, Map.of());

    /**
     * The most recently resolved rules, keyed by their policy texts. These references keep the rules
     * {@linkplain ResolvedToken#rules compiled} when an ACL change empties {@link #cache}.
     */
    private final BoundedCache<List<String>, CompiledPolicy> recentRules =
            new BoundedCache<>(MemoryBudget.AUXILIARY.bytes());

    /**
     * Creates a resolver.
     *
     * @param defaultPolicy the policy that applies when no rule matches
     * @param nodes a function that takes the digest of a token secret and returns the claims of the members that
     *     announce that digest in gossip
     */
    public StateTokenResolver(
            String datacenter, DefaultPolicy defaultPolicy, Function<String, List<Claim>> nodes, Clock clock) {
        this.clock = clock;
        this.nodes = nodes;
        this.datacenter = datacenter;
        this.defaultPolicy = defaultPolicy;
    }

    @Override
    public Authorizer resolve(State state, String secret) {
        long index = state.index(SCOPE);
        ResolutionCache current = cache;
        if (current.index != index || current.callers.size() > MAX_CACHE_SIZE) {
            current = new ResolutionCache(index, new ConcurrentHashMap<>());
            cache = current;
        }
        Caller caller = current.callers.get(secret);
        if (caller == null || clock.now().isAfter(caller.expiresAt)) {
            AclToken token = token(state, secret);
            CompiledPolicy rules;
            try {
                rules = compile(grant(state, token));
            } catch (ApiException e) {
                throw unreadablePolicy(state, token);
            }
            caller = new Caller(
                    new Authorizer(token.accessorId(), rules), ResolvedToken.expiresAt(token.expirationTime()));
            if (secret.isEmpty() || secret.equals(token.secretId())) {
                current.callers.put(secret, caller);
            }
        }
        return caller.authorizer;
    }

    private CompiledPolicy compile(ResolvedToken token) {
        CompiledPolicy rules = token.rules();
        long characters = token.policies().stream().mapToLong(String::length).sum();
        recentRules.put(token.policies(), rules, RULES_OVERHEAD_BYTES + BYTES_PER_POLICY_CHARACTER * characters);
        return rules;
    }

    private ApiException unreadablePolicy(State state, AclToken token) {
        String error = policies(state, token).stream()
                .flatMap(policy -> PolicyParser.findError(policy).stream())
                .findFirst()
                .orElseThrow();
        return new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied: " + error);
    }

    /**
     * Returns the stored token that a secret authenticates, or null if there is none. As in Consul, the wall clock
     * decides whether the token has expired. Cluster time, by which tokens are deleted, stops during an outage and is
     * set back by a restore.
     */
    public static @Nullable AclToken authenticate(State state, String secret, Instant now) {
        AclToken token = AclTables.bySecret(state, secret);
        return token == null || now.isAfter(ResolvedToken.expiresAt(token.expirationTime())) ? null : token;
    }

    /**
     * Returns the rules and expiration time of the token with the given secret. Under the default policy {@code warn},
     * an unknown or expired token resolves to a token without rules.
     *
     * @throws ApiException of kind {@code FORBIDDEN} if the token is unknown or expired under any other default policy
     */
    ResolvedToken grant(State state, String secret) {
        return grant(state, token(state, secret));
    }

    /**
     * Returns the index at which the token itself was last written, regardless of its roles and policies. Throws like
     * {@link #grant(State, String)}.
     */
    long modifyIndex(State state, String secret) {
        return token(state, secret).modifyIndex();
    }

    private AclToken token(State state, String secret) {
        if (secret.isEmpty() || secret.equals(Authorizer.ANONYMOUS_SECRET)) {
            return AclTables.anonymous(state);
        }
        AclToken token = authenticate(state, secret, clock.now());
        if (token == null) {
            String digest = digest(secret);
            List<Claim> claims = nodes.apply(digest);
            token = claims.isEmpty() ? null : nodeToken(state, claims, digest);
        }
        if (token == null && defaultPolicy == DefaultPolicy.WARN) {
            // In warn mode, treat an unknown token as a token without rules instead of rejecting
            // it. Clients may have been sending invalid tokens unnoticed while ACLs were disabled.
            token = AclTables.newToken(Authorizer.UNKNOWN_ACCESSOR, "", "", AclGrants.NONE, "");
        }
        if (token == null) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, ErrorTexts.ACL_NOT_FOUND);
        }
        return token;
    }

    /**
     * Returns a synthetic token for a secret that an agent has generated for its own node. A member claims a secret by
     * announcing the secret's digest in gossip. Returns the anonymous token if no member has a valid claim.
     *
     * <p>Digests are public, so a malicious member can announce the digest of another member's token. If only the first
     * claim counted, the malicious member could take permissions away from the agent that holds the secret. The token
     * therefore covers the nodes of all members with a valid claim.
     */
    private AclToken nodeToken(State state, List<Claim> claims, String digest) {
        List<AclGrants.NodeIdentity> identities = claims.stream()
                .filter(claim -> claim.isTrusted() && ownsNode(state, claim, digest))
                .flatMap(claim -> names(state, claim, digest))
                .map(name -> new AclGrants.NodeIdentity(name, datacenter))
                .toList();
        if (identities.isEmpty()) {
            return AclTables.anonymous(state);
        }
        // Do not grant node identities under the default policy "allow". A node identity has a
        // rule that limits all services to read access. That rule would override the default
        // policy, and the agent could no longer register services.
        var grants = defaultPolicy == DefaultPolicy.ALLOW
                ? AclGrants.NONE
                : new AclGrants(List.of(), List.of(), identities, List.of());
        return AclTables.newToken("node " + identities.getFirst().nodeName(), "", "", grants, "");
    }

    /**
     * Returns the member's name and, if its agent has been renamed, the previous name that is still bound to the token.
     * Renaming a node requires {@code node:write} on both.
     */
    private static Stream<String> names(State state, Claim claim, String digest) {
        Node sameId = CatalogTable.nodeById(state, claim.nodeId());
        return sameId != null
                        && !sameId.node().equals(claim.node())
                        && digest.equals(AclTables.boundTo(state, sameId.node()))
                ? Stream.of(claim.node(), sameId.node())
                : Stream.of(claim.node());
    }

    /**
     * Returns whether a gossip member's node token may act for the node that the member claims to be. If the node is
     * bound to a token, {@code digest} must be that token's digest. An unbound node must either be absent from the
     * catalog, or have an agent with the member's node ID. An external node never qualifies, because its ID is no
     * secret.
     */
    private static boolean ownsNode(State state, Claim claim, String digest) {
        String bound = AclTables.boundTo(state, claim.node());
        if (bound != null) {
            return bound.equals(digest);
        }
        Node node = CatalogTable.node(state, claim.node());
        return node == null
                || (CatalogTable.hasSerfHealth(state, node.node())
                        && !node.id().isEmpty()
                        && node.id().equals(Keys.fold(claim.nodeId())));
    }

    /**
     * Returns the digest of a secret. Tokens are looked up by digest so that lookup time reveals nothing about stored
     * secrets. Agents announce the same digest in gossip.
     */
    public static String digest(String secret) {
        return AclTables.digest(secret);
    }

    private ResolvedToken grant(State state, AclToken token) {
        List<String> texts = policies(state, token).stream()
                .map(AclPolicy::rules)
                .distinct()
                .sorted()
                .toList();
        return new ResolvedToken(token.accessorId(), texts, defaultPolicy, token.expirationTime());
    }

    /**
     * Returns the token's policies that apply in this datacenter. These are its direct policies, the policies of its
     * roles, and synthetic policies for identities and templates. Synthetic policies have no ID.
     */
    List<AclPolicy> policies(State state, AclToken token) {
        var policies = new ArrayList<AclPolicy>();
        add(state, token.grants(), policies);
        for (AclGrants.Link link : token.roles()) {
            AclRole role = state.table(AclTables.ROLES).get(link.id());
            if (role != null) {
                add(state, role.grants(), policies);
            }
        }
        return policies;
    }

    private void add(State state, AclGrants grants, List<AclPolicy> policies) {
        for (AclGrants.Link link : grants.policies()) {
            AclPolicy policy = state.table(AclTables.POLICIES).get(link.id());
            if (policy != null && appliesToThisDatacenter(policy.datacenters())) {
                policies.add(AclTables.effective(policy));
            }
        }
        grants.serviceIdentities().stream()
                .filter(identity -> appliesToThisDatacenter(identity.datacenters()))
                .map(each -> syntheticPolicy("service identity " + each.serviceName(), PolicyTemplates.rules(each)))
                .forEach(policies::add);
        grants.nodeIdentities().stream()
                .filter(identity -> identity.datacenter().equals(datacenter))
                .map(each -> syntheticPolicy("node identity " + each.nodeName(), PolicyTemplates.rules(each)))
                .forEach(policies::add);
        grants.templatedPolicies().stream()
                .filter(policy -> appliesToThisDatacenter(policy.datacenters()))
                .map(each -> syntheticPolicy(each.templateName(), PolicyTemplates.rules(each)))
                .forEach(policies::add);
    }

    private static AclPolicy syntheticPolicy(String name, String rules) {
        return AclPolicy.of("", name, "", rules);
    }

    private boolean appliesToThisDatacenter(List<String> datacenters) {
        return datacenters.isEmpty() || datacenters.contains(datacenter);
    }
}
