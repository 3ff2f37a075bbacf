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
 * Knows what tokens may do, for what this agent decides itself. The rights of each token in use are
 * held in a blocking query, so that a change applies here at once. Without servers {@code
 * acl.down_policy} decides.
 */
public final class AclCache {
    private static final String BEARER = "Bearer ";

    /**
     * A changed default policy does not wake the query for rights; it is noticed when this time is
     * over.
     */
    private static final Duration HOLD = Duration.ofSeconds(30);

    /** Longer than any request is held. */
    private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(15);

    /** Each cached token takes about 16 KB: its secret, its rules and a blocking query. */
    private static final int MAX_TOKENS = 2048;

    private static final long PATIENCE_SECONDS = 30;
    private static final Duration RETRY = Duration.ofSeconds(1);

    /** Servers turn access control on when they start. */
    private static final Duration SWITCH = Duration.ofSeconds(30);

    private final ServerClient serverClient;
    private final AgentTokens own;
    private final String downPolicy;
    private final Executor executor;
    private final Authorizer recovery;

    /** Whether the configuration says if access control is on; else the servers do. */
    private final boolean decided;

    private volatile boolean on;
    private final Map<String, CachedToken> tokens = new ConcurrentHashMap<>();

    /**
     * @param own this agent's own tokens
     * @param executor for work that may block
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

    /** Follows the servers, which may turn access control on for all agents. */
    public void start() {
        if (!decided) {
            executor.execute(this::followSwitch);
        }
    }

    /** Whether access control is on. */
    public boolean isOn() {
        return on;
    }

    /** Any answer about a token says that access control is on. */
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
            // There is nothing more to do.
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
     * Returns the secret of the request's token, or else the agent's default token; empty for none.
     * An oversized secret is truncated and not rejected, because proxies add large bearer tokens
     * that must not matter while ACLs are disabled.
     */
    public String secret(QueryString query, UnaryOperator<@Nullable String> headers) {
        String secret = sent(query, headers);
        return secret.isEmpty()
                ? own.secret(AgentTokenType.DEFAULT)
                : Strings.truncate(secret, RequestLimits.MAX_TOKEN_LENGTH);
    }

    /** Returns the secret that a request carries, or an empty string. */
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

    /** Whether {@link #of} answers without the servers. */
    private boolean knows(String secret) {
        CachedToken known = tokens.get(secret);
        return known != null && known.first.isDone() || isRecovery(secret);
    }

    /**
     * Asks the servers for the rights of a token, if they are not known. Blocks.
     *
     * @throws ApiException FORBIDDEN when there is no such token, else why it is not known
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
     * not confirmed go first, because any client can invent them.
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
     * The present rights of a token that was loaded. Never blocks.
     *
     * @throws ApiException FORBIDDEN when the token exists no more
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
     * Returns whether a secret belongs to an existing token other than the anonymous token. Blocks.
     *
     * @throws ApiException if the servers cannot be asked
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

    /** The rights of one token, kept equal to the servers'. */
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
                    new ApiException(ApiException.Kind.OVERLOADED, "too many tokens are in use"));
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

        /** Returns when the token is not used any more, or there is none. */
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
                        // Servers that start may have another default policy.
                        index = 0;
                        Thread.sleep(RETRY);
                    }
                }
            } catch (InterruptedException closed) {
                // Nobody asks any more.
            }
            tokens.remove(secret, this);
        }

        /** Whether there are rights although the servers gave none. */
        private boolean outlives(ApiException error) {
            if (error.kind() == ApiException.Kind.ACL_DISABLED) {
                // The leader has no access control yet: it has not been restarted with it.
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
