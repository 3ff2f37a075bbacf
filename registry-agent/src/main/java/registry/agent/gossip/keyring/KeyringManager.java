package registry.agent.gossip.keyring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.Keyring;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.util.UniqueIds;

/**
 * The coordinator of cluster-wide keyring operations. It broadcasts a request, and each member updates its local
 * keyring and responds. Keys are sent only when gossip encryption is enforced in both directions. Local changes are
 * applied in the background, one at a time.
 */
public final class KeyringManager implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(KeyringManager.class);
    private static final long OPERATION_TIMEOUT_MILLIS = 10_000;

    /**
     * The maximum number of times that a request is sent. Retries are needed because removing a key closes the
     * connections that use it, which can lose a request or response in transit.
     */
    private static final int MAX_ATTEMPTS = 4;

    private final Keyring keyring;
    private final String node;
    private final Map<String, Round> pendingRounds = new ConcurrentHashMap<>();
    private final Loop writer = new Loop("gossip-keyring", Clock.SYSTEM, _ -> Loop.UNTIL_WOKEN);

    private record Round(Set<String> others, Map<String, KeyringResponse> responses, CountDownLatch missing) {}

    public KeyringManager(Keyring keyring, String node) {
        this.keyring = keyring;
        this.node = node;
        writer.start();
    }

    /**
     * Runs an operation on all members and waits up to 10 seconds for their responses. If gossip encryption is not
     * enforced, no request is sent and the report contains an error for every member.
     *
     * @param key the Base64-encoded key; empty for {@code LIST}
     * @param others the names of the members that are expected to respond, excluding this node
     * @param broadcaster the function that sends a request to those members
     */
    public KeyringReport run(KeyringOp op, String key, Set<String> others, Consumer<KeyringRequest> broadcaster) {
        var round = new Round(others, new ConcurrentHashMap<>(), new CountDownLatch(others.size() + 1));
        try {
            int attempts = keyring.isStrict() ? MAX_ATTEMPTS : 1;
            long attemptTimeoutMillis = keyring.isStrict() ? OPERATION_TIMEOUT_MILLIS / MAX_ATTEMPTS : 0;
            boolean allResponded = false;
            while (!allResponded && attempts-- > 0) {
                var request = new KeyringRequest(UniqueIds.next().toString(), op, key);
                pendingRounds.put(request.round(), round);
                if (keyring.isStrict() && !others.isEmpty()) {
                    broadcaster.accept(request);
                }
                var _ = onRequest(request).thenAccept(this::onResponse);
                allResponded = round.missing().await(attemptTimeoutMillis, MILLISECONDS);
            }
            log.debug("finished keyring operation: op={} all_responded={}", op, allResponded);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            pendingRounds.values().removeIf(round::equals);
        }
        return report(round);
    }

    private KeyringReport report(Round round) {
        SortedMap<String, Integer> keys = new TreeMap<>();
        SortedMap<String, Integer> primary = new TreeMap<>();
        SortedMap<String, String> errors = new TreeMap<>();
        for (KeyringResponse response : round.responses().values()) {
            response.keys().forEach(key -> keys.merge(key, 1, Integer::sum));
            response.keys().stream().limit(1).forEach(key -> primary.merge(key, 1, Integer::sum));
            if (!response.error().isEmpty()) {
                errors.put(response.node(), response.error());
            }
        }
        for (String other : round.others()) {
            if (!round.responses().containsKey(other)) {
                errors.put(other, keyring.isStrict() ? "no response" : unavailableReason());
            }
        }
        if (!keyring.isStrict()) {
            errors.put(node, unavailableReason());
        }
        return new KeyringReport(round.others().size() + 1, keys, primary, errors);
    }

    /** Applies a request to the local keyring asynchronously, and returns a future that completes with the response. */
    public CompletableFuture<KeyringResponse> onRequest(KeyringRequest request) {
        return CompletableFuture.supplyAsync(() -> execute(request), writer);
    }

    private KeyringResponse execute(KeyringRequest request) {
        Optional<String> error = keyring.isStrict() ? apply(request) : Optional.of(unavailableReason());
        if (request.op() != KeyringOp.LIST) {
            if (error.isEmpty()) {
                log.info("updated gossip keyring: op={}", request.op());
            } else {
                log.warn("failed to update gossip keyring: op={} error=\"{}\"", request.op(), error.get());
            }
        }
        return new KeyringResponse(
                request.round(), node, error.orElse(""), keyring.isStrict() ? keyring.keys() : List.of());
    }

    /** Applies a request to the local keyring, and returns the error if it fails. */
    private Optional<String> apply(KeyringRequest request) {
        try {
            switch (request.op()) {
                case LIST -> {}
                case INSTALL -> keyring.install(request.key());
                case USE -> keyring.use(request.key());
                case REMOVE -> keyring.remove(request.key());
            }
            return Optional.empty();
        } catch (IllegalArgumentException | IOException e) {
            return Optional.of(DurableFiles.explain(e));
        }
    }

    private String unavailableReason() {
        return keyring.isEnabled()
                ? "Keyring operations are disabled while encrypt_verify_incoming or encrypt_verify_outgoing is false"
                : "Keyring is empty (encryption not enabled)";
    }

    /** Records a response from this node or another member, unless no running operation expects it. */
    public void onResponse(KeyringResponse response) {
        Round round = pendingRounds.get(response.round());
        if (round != null
                && (response.node().equals(node) || round.others().contains(response.node()))
                && round.responses().put(response.node(), response) == null) {
            round.missing().countDown();
        }
    }

    @Override
    public void close() {
        writer.close();
    }
}
