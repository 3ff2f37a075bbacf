package registry.agent.http.route;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.rpc.ApiResponse;
import registry.rpc.RequestLimits;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.acl.AccessLevel;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.CompiledPolicy;
import registry.rpc.acl.Permission;
import registry.rpc.acl.ResolvedToken;
import registry.rpc.acl.Resource;
import registry.rpc.acl.Rule;
import registry.server.acl.AclEndpoint;

/**
 * The cache of resolved ACL tokens, for the permission checks that this agent performs locally.
 *
 * <p>Each token in use is refreshed by a blocking query, so changes to its permissions take effect
 * immediately. While the servers are unreachable, {@code acl.down_policy} applies. This class is
 * thread-safe.
 */
public final class AclCache {
    private static final String BEARER = "Bearer ";

    /**
     * The wait time of a refresh query. A change of the default policy does not wake the query, so
     * it is detected only after this time.
     */
    private static final Duration HOLD = Duration.ofSeconds(30);

    /**
     * The time after which an unused token is evicted. It exceeds the default maximum duration of a
     * blocking query.
     */
    private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(15);

    /**
     * The cache capacity. Each token takes about 16 KB for its secret, its rules and a blocking
     * query.
     */
    private static final int MAX_TOKENS = 2048;

    private static final long PATIENCE_SECONDS = 30;
    private static final Duration RETRY = Duration.ofSeconds(1);

    /**
     * The interval at which a client agent polls whether ACLs have been enabled, which requires a
     * server restart.
     */
    private static final Duration SWITCH = Duration.ofSeconds(30);

    private final ServerClient serverClient;
    private final AgentTokens own;
    private final String downPolicy;
    private final Executor executor;
    private final Authorizer recovery;

    /**
     * Whether the local configuration determines if ACLs are enabled. Otherwise the agent follows
     * the servers.
     */
    private final boolean decided;

    private volatile boolean on;
    private final Map<String, CachedToken> tokens = new ConcurrentHashMap<>();

    /**
     * Creates an empty cache.
     *
     * @param agentTokens the tokens configured on this agent
     * @param executor runs the blocking refresh loops
     */
    public AclCache(
            ServerClient serverClient, AgentTokens own, AgentConfig config, Executor executor) {
        this.serverClient = serverClient;
        this.own = own;
        this.downPolicy = config.acl().downPolicy();
        this.executor = executor;
        this.decided = config.node().server() || config.acl().server().enabled();
        this.on = config.acl().server().enabled() || !decided && own.isAclEnabled();
        String node = config.node().name();
        this.recovery =
                new Authorizer(
                        "agent-recovery",
                        CompiledPolicy.of(
                                List.of(
                                        new Rule(Resource.AGENT, false, node, AccessLevel.WRITE),
                                        new Rule(Resource.NODE, true, "", AccessLevel.READ)),
                                false));
    }

    /**
     * Starts tracking whether the servers have ACLs enabled, unless the local configuration
     * determines that.
     */
    public void start() {
        if (!decided) {
            executor.execute(this::followSwitch);
        }
    }

    /** Returns whether ACLs are enabled. */
    public boolean isOn() {
        return on;
    }

    /**
     * Resolves the anonymous token in a loop. Any successful response means that ACLs are enabled.
     */
    private void followSwitch() {
        long index = 0;
        try {
            while (true) {
                try {
                    index = read("", index).index();
                    turn(true);
                } catch (ApiException e) {
                    boolean off = e.kind() == ApiException.Kind.ACL_DISABLED;
                    if (off) {
                        turn(false);
                    }
                    index = 0;
                    Thread.sleep(off ? SWITCH : RETRY);
                }
            }
        } catch (InterruptedException closed) {
            // The agent is shutting down.
        }
    }

    private void turn(boolean now) {
        if (on != now) {
            on = now;
            own.setAclEnabled(now);
        }
    }

    private ApiResponse read(String secret, long index) throws InterruptedException {
        return serverClient.call(
                ServerRequest.of(AclEndpoint.GRANT).withToken(secret).waiting(index, HOLD));
    }

    /**
     * Returns the secret of the request's token, or else the agent's default token, or an empty
     * string. An oversized secret is truncated instead of rejected, because proxies add large
     * bearer tokens that must not cause errors while ACLs are disabled.
     */
    public String secret(QueryString query, UnaryOperator<@Nullable String> headers) {
        String secret = sent(query, headers);
        return secret.isEmpty()
                ? own.secret(AgentTokenType.DEFAULT)
                : Strings.truncate(secret, RequestLimits.MAX_TOKEN_LENGTH);
    }

    /**
     * Returns the secret from the {@code token} parameter, the {@code X-Consul-Token} header or the
     * bearer token, in that order, or an empty string.
     */
    public static String sent(QueryString query, UnaryOperator<@Nullable String> headers) {
        String secret = query.first("token");
        if (secret.isEmpty()) {
            secret = orEmpty(headers.apply("X-Consul-Token"));
        }
        if (!secret.isEmpty()) {
            return secret;
        }
        String credentials = orEmpty(headers.apply("Authorization"));
        return credentials.regionMatches(true, 0, BEARER, 0, BEARER.length())
                ? credentials.substring(BEARER.length()).strip()
                : "";
    }

    private static String orEmpty(@Nullable String text) {
        return text == null ? "" : text;
    }

    /** Returns whether {@link #authorizer} can be called without loading the token first. */
    private boolean knows(String secret) {
        CachedToken known = tokens.get(secret);
        return known != null && known.first.isDone() || isRecovery(secret);
    }

    /**
     * Resolves a token through the servers unless it is cached. Blocks for up to 30 seconds.
     *
     * @throws ApiException FORBIDDEN if the token does not exist, or another kind if it cannot be
     *     resolved
     */
    public void load(String secret) {
        if (knows(secret)) {
            return;
        }
        makeRoom();
        CachedToken known = tokens.computeIfAbsent(secret, CachedToken::new);
        known.begin();
        try {
            known.first.get(PATIENCE_SECONDS, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } catch (TimeoutException e) {
            throw ApiException.noLeader();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ApiException.noLeader();
        }
    }

    /**
     * Evicts the least recently used tokens while the cache is full. Secrets that the servers have
     * not confirmed are evicted first, because any client can make them up.
     */
    private synchronized void makeRoom() {
        while (tokens.size() >= MAX_TOKENS) {
            tokens.values().stream()
                    .min(
                            Comparator.comparing(CachedToken::isConfirmed)
                                    .thenComparingLong(each -> each.used))
                    .ifPresent(CachedToken::evict);
        }
    }

    /**
     * Returns the current permissions of a loaded token, without blocking.
     *
     * @throws ApiException FORBIDDEN if the token is not cached, was deleted or has expired;
     *     NO_LEADER if the servers are unreachable and the down policy is {@code deny}
     */
    Authorizer of(String secret) {
        if (isRecovery(secret)) {
            return recovery;
        }
        CachedToken known = tokens.get(secret);
        Authorizer rights = known == null ? null : known.rights();
        if (rights == null) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found");
        }
        return rights;
    }

    /**
     * Returns whether a token has a permission, without blocking. If the token is not cached,
     * returns false, loads it in the background and then runs {@code onResolved} if it exists.
     */
    public boolean allows(String secret, Permission right, Runnable onResolved) {
        if (!on) {
            return true;
        }
        boolean cached = knows(secret);
        try {
            if (!cached) {
                executor.execute(() -> loadAndNotify(secret, onResolved));
            }
            return cached && of(secret).allows(right);
        } catch (ApiException | RejectedExecutionException e) {
            // The token was deleted, the down policy denies it, or the agent is stopping.
            return false;
        }
    }

    private void loadAndNotify(String secret, Runnable onResolved) {
        try {
            load(secret);
        } catch (ApiException e) {
            // The permission stays denied, and the next call of allows() tries again.
            return;
        }
        onResolved.run();
    }

    /**
     * Returns whether a secret belongs to an existing token other than the anonymous token. Blocks
     * while the token is resolved.
     *
     * @throws ApiException if the servers are unreachable
     */
    public boolean authenticates(String secret) {
        try {
            load(secret);
            String accessor = of(secret).accessor();
            return !accessor.equals(Authorizer.ANONYMOUS)
                    && !accessor.equals(Authorizer.UNKNOWN_ACCESSOR);
        } catch (ApiException e) {
            if (e.kind() == ApiException.Kind.FORBIDDEN) {
                return false;
            }
            throw e;
        }
    }

    private boolean isRecovery(String secret) {
        String configured = own.secret(AgentTokenType.AGENT_RECOVERY);
        return !configured.isEmpty()
                && MessageDigest.isEqual(configured.getBytes(UTF_8), secret.getBytes(UTF_8));
    }

    /** A cached token, whose permissions are refreshed from the servers in the background. */
    private final class CachedToken {
        private final String secret;
        private final CompletableFuture<Boolean> first = new CompletableFuture<>();
        private final AtomicBoolean begun = new AtomicBoolean();
        private final FutureTask<Boolean> following = new FutureTask<>(this::follow, true);
        private volatile @Nullable Authorizer rights;
        private volatile @Nullable ResolvedToken grant;
        private volatile boolean cutOff;
        private volatile long used = System.nanoTime();

        CachedToken(String secret) {
            this.secret = secret;
        }

        void begin() {
            if (begun.compareAndSet(false, true)) {
                executor.execute(following);
            }
        }

        boolean isConfirmed() {
            ResolvedToken known = grant;
            return known != null && !known.accessorId().equals(Authorizer.UNKNOWN_ACCESSOR);
        }

        void evict() {
            tokens.remove(secret, this);
            following.cancel(true);
            first.completeExceptionally(
                    new ApiException(
                            ApiException.Kind.OVERLOADED,
                            "too many ACL tokens are in use on this agent, try again later"));
        }

        @Nullable Authorizer rights() {
            used = System.nanoTime();
            ResolvedToken known = grant;
            if (known != null && known.hasExpired()) {
                return null;
            }
            if (cutOff) {
                switch (downPolicy) {
                    case "allow" -> {
                        return Authorizer.ALLOW_ALL;
                    }
                    case "deny" -> throw ApiException.noLeader();
                    default -> {}
                }
            }
            return rights;
        }

        /** Refreshes the token until it is idle, evicted or deleted, or cannot be resolved. */
        private void follow() {
            long index = 0;
            try {
                while (System.nanoTime() - used < IDLE_NANOS) {
                    try {
                        ApiResponse reply = read(secret, index);
                        ResolvedToken given = Json.read(reply.body(), ResolvedToken.class);
                        grant = given;
                        rights = new Authorizer(given.accessorId(), given.rules());
                        cutOff = false;
                        index = reply.index();
                        first.complete(true);
                    } catch (ApiException e) {
                        if (!outlives(e)) {
                            rights = null;
                            tokens.remove(secret, this);
                            first.completeExceptionally(e);
                            return;
                        }
                        first.complete(true);
                        // Reset the index, because restarted servers may have a different default
                        // policy.
                        index = 0;
                        Thread.sleep(RETRY);
                    }
                }
            } catch (InterruptedException closed) {
                // The token was evicted, or the agent is shutting down.
            }
            tokens.remove(secret, this);
        }

        /** Handles a failed refresh and returns whether the token stays cached. */
        private boolean outlives(ApiException error) {
            if (error.kind() == ApiException.Kind.ACL_DISABLED) {
                // The leader has not been restarted with ACLs enabled yet.
                rights = Authorizer.ALLOW_ALL;
                cutOff = false;
                return true;
            }
            cutOff =
                    error.kind() != ApiException.Kind.FORBIDDEN
                            && (rights != null || downPolicy.equals("allow"));
            return cutOff;
        }
    }
}
