package registry.agent.http.route;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.Closeable;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.config.DownPolicy;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.json.Json;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Resource;
import registry.common.acl.Rule;
import registry.common.limit.MemoryBudget;
import registry.common.task.Clock;
import registry.common.task.QueryCursor;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;

/**
 * The cache of resolved ACL tokens, for the permission checks that this agent performs locally.
 *
 * <p>Each token in use is refreshed by a blocking query, so changes to the token, its roles and its policies take
 * effect immediately. While the servers are unreachable, {@code acl.down_policy} applies. This class is thread-safe.
 */
public final class AclCache implements AutoCloseable {
    /**
     * The wait time of the blocking query that refreshes a token. A change to the default ACL policy does not wake this
     * query, so the agent can take this long to notice such a change.
     */
    private static final Duration REFRESH_WAIT_TIME = Duration.ofSeconds(30);

    /** The time after which an unused token is evicted, unless it is {@linkplain #retain retained}. */
    private static final long IDLE_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(15);

    /**
     * The memory of a token: its secret, typical rules and the blocking query that refreshes it. Tokens with the same
     * policies share their rules.
     */
    private static final int TOKEN_BYTES = 8 << 10;

    private static final long MAX_TOKENS = Math.min(2048, MemoryBudget.AUXILIARY.bytes() / TOKEN_BYTES);

    private static final long RESOLVE_TIMEOUT_SECONDS = 30;
    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    /**
     * The interval at which a client agent checks whether ACLs have been enabled. The interval can be long, because
     * enabling ACLs requires a server restart.
     */
    private static final Duration ACL_STATUS_POLL_INTERVAL = Duration.ofSeconds(30);

    private final ServerClient serverClient;
    private final AgentTokens agentTokens;
    private final DownPolicy downPolicy;
    private final ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();
    private final Clock clock;
    private final Authorizer recovery;

    /**
     * Whether this agent takes the {@code acl.enabled} setting from its own configuration. This is true on a server,
     * and on a client agent whose configuration enables ACLs. Any other agent gets the setting from the servers.
     */
    private final boolean configuredLocally;

    private volatile boolean enabled;
    private final Map<String, CachedToken> tokens = new ConcurrentHashMap<>();

    /** The number of open requests that retain each secret. */
    private final Map<String, Integer> retained = new ConcurrentHashMap<>();

    /**
     * Creates an empty cache.
     *
     * @param agentTokens the tokens configured on this agent
     */
    public AclCache(ServerClient serverClient, AgentTokens agentTokens, AgentConfig config, Clock clock) {
        this.clock = clock;
        this.serverClient = serverClient;
        this.agentTokens = agentTokens;
        this.downPolicy = config.acl().downPolicy();
        this.configuredLocally = config.node().server() || config.acl().server().enabled();
        this.enabled = config.acl().server().enabled() || (!configuredLocally && agentTokens.isAclEnabled());
        String node = config.node().name();
        this.recovery = new Authorizer(
                "agent-recovery",
                CompiledPolicy.of(
                        List.of(
                                new Rule(Resource.AGENT, false, node, AccessLevel.WRITE),
                                new Rule(Resource.NODE, true, "", AccessLevel.READ)),
                        false));
    }

    /**
     * Starts polling the servers to learn whether ACLs are enabled. Does nothing if the local configuration determines
     * the setting.
     */
    public void start() {
        if (!configuredLocally) {
            executor.execute(this::trackAclStatus);
        }
    }

    /** Stops the background queries. */
    @Override
    public void close() {
        executor.shutdownNow();
    }

    /** Returns whether ACLs are enabled. */
    public boolean isEnabled() {
        return enabled;
    }

    /**
     * Tracks whether the servers have ACLs enabled, by repeatedly asking them to resolve the anonymous token. They
     * accept or deny that token only if ACLs are enabled.
     */
    private void trackAclStatus() {
        QueryCursor cursor = newCursor();
        try {
            while (true) {
                try {
                    cursor.onResponse(read("", cursor.index()).index());
                    setEnabled(true);
                } catch (ApiException e) {
                    boolean disabled = e.kind() == ApiException.Kind.ACL_DISABLED;
                    if (disabled || e.kind() == ApiException.Kind.FORBIDDEN) {
                        setEnabled(!disabled);
                    }
                    Duration retryDelay = cursor.onFailure();
                    clock.sleep(disabled ? ACL_STATUS_POLL_INTERVAL : retryDelay);
                }
            }
        } catch (InterruptedException closed) {
            // The agent is shutting down.
        }
    }

    /** Returns a cursor without a rate limit, because a revocation must not be delayed. */
    private QueryCursor newCursor() {
        return new QueryCursor(clock, Duration.ZERO, _ -> RETRY_DELAY);
    }

    private void setEnabled(boolean newValue) {
        if (enabled != newValue) {
            enabled = newValue;
            agentTokens.setAclEnabled(newValue);
        }
    }

    private ApiResponse read(String secret, long index) throws InterruptedException {
        return serverClient.call(ServerRequest.of(AclEndpoint.GRANT, new Credential.Token(secret))
                .waiting(index, REFRESH_WAIT_TIME));
    }

    /**
     * Returns the token secret to use for a request. This is the secret sent with the request or, if there is none, the
     * agent's default token, which may be empty.
     */
    public String secret(QueryString query, UnaryOperator<@Nullable String> headers) {
        return RequestTokenParser.parse(query, headers)
                .or(() -> agentTokens.secret(AgentTokenType.DEFAULT))
                .orElse("");
    }

    /** Returns whether {@link #authorizer} can be called without loading the token first. */
    private boolean isCached(String secret) {
        CachedToken cached = tokens.get(secret);
        return (cached != null && cached.firstResolution.isDone()) || isRecovery(secret);
    }

    /**
     * Resolves a token through the servers unless it is cached. Blocks for up to 30 seconds.
     *
     * @throws ApiException FORBIDDEN if the token does not exist, or another kind if it cannot be resolved
     */
    public void load(String secret) {
        if (isCached(secret)) {
            return;
        }
        evictIfFull();
        CachedToken cached = tokens.computeIfAbsent(secret, CachedToken::new);
        cached.startRefresh();
        try {
            cached.firstResolution.get(RESOLVE_TIMEOUT_SECONDS, TimeUnit.SECONDS);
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
     * Keeps a token from becoming idle until the result is closed. A request that waits needs its token again
     * afterward, when the servers may be unreachable.
     */
    public Closeable retain(String secret) {
        retained.merge(secret, 1, Integer::sum);
        return () -> retained.computeIfPresent(secret, (_, count) -> count == 1 ? null : count - 1);
    }

    /**
     * Evicts the least recently used tokens while the cache is full. Secrets that the servers have not confirmed are
     * evicted first once they take a quarter of it, because any client can fill the cache with invalid secrets. Below
     * that, new tokens must not evict each other while they are being resolved.
     */
    private synchronized void evictIfFull() {
        while (tokens.size() >= MAX_TOKENS) {
            List<CachedToken> unconfirmed =
                    tokens.values().stream().filter(token -> !token.confirmed).toList();
            (unconfirmed.size() > MAX_TOKENS / 4 ? unconfirmed : tokens.values())
                    .stream()
                            .min(Comparator.comparingLong(token -> token.lastUsedNanos))
                            .ifPresent(CachedToken::evict);
        }
    }

    /**
     * Returns the current permissions of a loaded token and marks it as used, without blocking.
     *
     * @throws ApiException FORBIDDEN if the token is not cached, was deleted or has expired; NO_LEADER if the servers
     *     are unreachable and the down policy is {@code deny}
     */
    Authorizer authorizer(String secret) {
        if (isRecovery(secret)) {
            return recovery;
        }
        CachedToken cached = tokens.get(secret);
        Authorizer authorizer = null;
        if (cached != null) {
            cached.lastUsedNanos = clock.nanos();
            authorizer = cached.currentAuthorizer();
        }
        if (authorizer == null) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, ErrorTexts.ACL_NOT_FOUND);
        }
        return authorizer;
    }

    /**
     * Returns whether a token has a permission, without blocking. Always returns true while ACLs are disabled. If the
     * token is not cached, returns false and loads the token in the background. {@code onResolved} runs once the token
     * has been loaded successfully.
     */
    public boolean allows(String secret, Permission permission, Runnable onResolved) {
        if (!enabled) {
            return true;
        }
        boolean cached = isCached(secret);
        try {
            if (!cached) {
                executor.execute(() -> loadAndNotify(secret, onResolved));
            }
            return cached && authorizer(secret).allows(permission);
        } catch (ApiException | RejectedExecutionException e) {
            // Deny the permission. This happens if the token is no longer valid or the agent is shutting down. With the
            // down policy "deny", it also happens if the servers are unreachable.
            return false;
        }
    }

    private void loadAndNotify(String secret, Runnable onResolved) {
        try {
            load(secret);
        } catch (ApiException e) {
            // The token could not be loaded, so the permission stays denied. The next call to
            // allows() tries to load the token again.
            return;
        }
        onResolved.run();
    }

    /**
     * Returns whether a secret belongs to an existing token other than the anonymous token. If the token is not cached,
     * blocks until it has been resolved.
     *
     * @throws ApiException if the token cannot be resolved, for example because the servers are unreachable
     */
    public boolean authenticates(String secret) {
        try {
            load(secret);
            String accessor = authorizer(secret).accessor();
            return !accessor.equals(Authorizer.ANONYMOUS) && !accessor.equals(Authorizer.UNKNOWN_ACCESSOR);
        } catch (ApiException e) {
            if (e.kind() == ApiException.Kind.FORBIDDEN) {
                return false;
            }
            throw e;
        }
    }

    private boolean isRecovery(String secret) {
        Optional<String> configured = agentTokens.secret(AgentTokenType.AGENT_RECOVERY);
        return configured.isPresent()
                && MessageDigest.isEqual(configured.get().getBytes(UTF_8), secret.getBytes(UTF_8));
    }

    /** A cached token, whose permissions are refreshed from the servers in the background. */
    private final class CachedToken {
        private final String secret;
        private final CompletableFuture<Boolean> firstResolution = new CompletableFuture<>();
        private final AtomicBoolean started = new AtomicBoolean();
        private final FutureTask<Boolean> refreshTask = new FutureTask<>(this::refreshLoop, true);
        private volatile @Nullable Authorizer authorizer;

        /** Whether the servers have resolved the secret to an existing token. */
        private volatile boolean confirmed;

        /** Checked locally, because unreachable servers cannot report that a token has expired. */
        private volatile Instant expiresAt = Instant.MAX;

        private volatile boolean serversUnreachable;
        private volatile long lastUsedNanos = clock.nanos();

        CachedToken(String secret) {
            this.secret = secret;
        }

        void startRefresh() {
            if (started.compareAndSet(false, true)) {
                executor.execute(refreshTask);
            }
        }

        void evict() {
            tokens.remove(secret, this);
            refreshTask.cancel(true);
            firstResolution.completeExceptionally(new ApiException(
                    ApiException.Kind.OVERLOADED, "too many ACL tokens are in use on this agent, try again later"));
        }

        @Nullable
        Authorizer currentAuthorizer() {
            if (clock.now().isAfter(expiresAt)) {
                return null;
            }
            if (!serversUnreachable) {
                return authorizer;
            }
            return switch (downPolicy) {
                case EXTEND_CACHE -> authorizer;
                case ALLOW -> Authorizer.ALLOW_ALL;
                case DENY -> throw ApiException.noLeader();
            };
        }

        /**
         * Keeps the token's permissions up to date. Stops when the token becomes idle, is evicted, or is dropped by
         * {@link #handleRefreshFailure}.
         */
        private void refreshLoop() {
            QueryCursor cursor = newCursor();
            try {
                while (clock.nanos() - lastUsedNanos < IDLE_TIMEOUT_NANOS || retained.containsKey(secret)) {
                    try {
                        cursor.onResponse(refresh(cursor.index()));
                        firstResolution.complete(true);
                    } catch (ApiException e) {
                        if (!handleRefreshFailure(e)) {
                            authorizer = null;
                            tokens.remove(secret, this);
                            firstResolution.completeExceptionally(e);
                            return;
                        }
                        firstResolution.complete(true);
                        clock.sleep(cursor.onFailure());
                    }
                }
            } catch (InterruptedException closed) {
                // The thread is interrupted when the token is evicted or the agent shuts down.
            }
            tokens.remove(secret, this);
        }

        /** Applies the next response from the servers, and returns its index. */
        private long refresh(long index) throws InterruptedException {
            ApiResponse response = read(secret, index);
            // The policy texts are not stored here, because each token would have its own copy.
            ResolvedToken resolved = Json.read(response.body(), ResolvedToken.class);
            confirmed = !resolved.accessorId().equals(Authorizer.UNKNOWN_ACCESSOR);
            expiresAt = ResolvedToken.expiresAt(resolved.expirationTime());
            authorizer = new Authorizer(resolved.accessorId(), resolved.rules());
            serversUnreachable = false;
            return response.index();
        }

        /**
         * Updates the token's state after a failed refresh, and returns whether the token stays cached.
         *
         * <p>The token stays cached if the servers have ACLs disabled, and is dropped if they reject it. Any other
         * error marks the servers as unreachable. The token then stays cached only if its permissions are already known
         * or the down policy is {@code allow}.
         */
        private boolean handleRefreshFailure(ApiException error) {
            if (error.kind() == ApiException.Kind.ACL_DISABLED) {
                // This agent enforces ACLs, but the leader has not yet been restarted with ACLs
                // enabled. Allow everything until the leader can resolve the token.
                authorizer = Authorizer.ALLOW_ALL;
                serversUnreachable = false;
                return true;
            }
            serversUnreachable = error.kind() != ApiException.Kind.FORBIDDEN
                    && (authorizer != null || downPolicy == DownPolicy.ALLOW);
            return serversUnreachable;
        }
    }
}
