package registry.agent.gossip;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.gossip.GossipMessage.KeyringAnswer;
import registry.agent.gossip.GossipMessage.KeyringAsk;
import registry.common.os.DurableFiles;
import registry.rpc.encryption.Keyring;

/**
 * The coordinator of cluster-wide keyring operations. It broadcasts a request, and each member
 * updates its local keyring and responds. Keys are sent only when gossip encryption is enforced in
 * both directions. The {@code gossip-keyring} thread applies local changes one at a time.
 */
final class KeyringManager implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(KeyringManager.class);
    private static final long PATIENCE_MILLIS = 10_000;

    /**
     * The number of times that a request is sent at most. Removing a key closes the connections
     * that use it, which can lose a request or response in transit.
     */
    private static final int ATTEMPTS = 4;

    private final Keyring ring;
    private final String node;
    private final Map<String, Round> open = new ConcurrentHashMap<>();
    private final ExecutorService writer =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().daemon().name("gossip-keyring").factory());

    private record Round(Map<String, KeyringAnswer> answers, CountDownLatch missing) {}

    KeyringManager(Keyring ring, String node) {
        this.ring = ring;
        this.node = node;
    }

    /**
     * Runs an operation on all members and waits up to 10 seconds for their responses.
     *
     * @param key the Base64-encoded key; empty for {@code LIST}
     * @param others the names of the members that are expected to respond, excluding this node
     * @param broadcaster the function that sends a request to those members
     */
    KeyringReport run(KeyringOp op, String key, Set<String> others, Consumer<KeyringAsk> tellAll) {
        var round = new Round(new ConcurrentHashMap<>(), new CountDownLatch(others.size() + 1));
        try {
            int attempts = ring.isStrict() ? ATTEMPTS : 1;
            long patience = ring.isStrict() ? PATIENCE_MILLIS / ATTEMPTS : 0;
            boolean all = false;
            while (!all && attempts-- > 0) {
                var ask = new KeyringAsk(UUID.randomUUID().toString(), op, key);
                open.put(ask.round(), round);
                if (ring.isStrict() && !others.isEmpty()) {
                    tellAll.accept(ask);
                }
                onAsk(ask).thenAccept(this::onAnswer);
                all = round.missing().await(patience, MILLISECONDS);
            }
            LOG.debug("finished keyring operation: op={} all_responded={}", op, all);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            open.values().removeIf(round::equals);
        }
        return report(round, others);
    }

    private KeyringReport report(Round round, Set<String> others) {
        SortedMap<String, Integer> keys = new TreeMap<>();
        SortedMap<String, Integer> primary = new TreeMap<>();
        SortedMap<String, String> errors = new TreeMap<>();
        for (KeyringAnswer answer : round.answers().values()) {
            answer.keys().forEach(key -> keys.merge(key, 1, Integer::sum));
            answer.keys().stream().limit(1).forEach(key -> primary.merge(key, 1, Integer::sum));
            if (!answer.error().isEmpty()) {
                errors.put(answer.node(), answer.error());
            }
        }
        for (String other : others) {
            if (!round.answers().containsKey(other)) {
                errors.put(other, ring.isStrict() ? "no response" : fault());
            }
        }
        if (!ring.isStrict()) {
            errors.put(node, fault());
        }
        return new KeyringReport(others.size() + 1, keys, primary, errors);
    }

    /** Applies a request to the local keyring asynchronously and returns the response. */
    CompletableFuture<KeyringAnswer> onAsk(KeyringAsk ask) {
        return CompletableFuture.supplyAsync(() -> answer(ask), writer);
    }

    private KeyringAnswer answer(KeyringAsk ask) {
        String error = ring.isStrict() ? apply(ask) : fault();
        if (ask.op() != KeyringOp.LIST) {
            if (error.isEmpty()) {
                LOG.info("updated gossip keyring: op={}", ask.op());
            } else {
                LOG.warn("failed to update gossip keyring: op={} error=\"{}\"", ask.op(), error);
            }
        }
        return new KeyringAnswer(
                ask.round(), node, error, ring.isStrict() ? ring.keys() : List.of());
    }

    private String apply(KeyringAsk ask) {
        try {
            switch (ask.op()) {
                case LIST -> {}
                case INSTALL -> ring.install(ask.key());
                case USE -> ring.use(ask.key());
                case REMOVE -> ring.remove(ask.key());
            }
            return "";
        } catch (IllegalArgumentException | IOException e) {
            return DurableFiles.explain(e);
        }
    }

    private String fault() {
        return ring.isOn()
                ? "Keys are not sent while encrypt_verify_incoming or encrypt_verify_outgoing is false"
                : "Keyring is empty (encryption not enabled)";
    }

    /**
     * Records a response from any member, including this node. Ignores responses to operations that
     * have finished.
     */
    void onAnswer(KeyringAnswer answer) {
        Round round = open.get(answer.round());
        if (round != null && round.answers().put(answer.node(), answer) == null) {
            round.missing().countDown();
        }
    }

    @Override
    public void close() {
        writer.shutdownNow();
    }
}
