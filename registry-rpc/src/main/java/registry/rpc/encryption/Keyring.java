package registry.rpc.encryption;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.net.IpNetwork;
import registry.common.os.DurableFiles;

/**
 * The keys of this node, for gossip and port 8300. The first, the primary one, encrypts; all of
 * them decrypt. A change is written to disk before it takes effect. One lock, which only changes
 * take; readers see an immutable list.
 */
public final class Keyring {
    private static final Logger log = LoggerFactory.getLogger(Keyring.class);

    private final @Nullable Path file;
    private final Config config;
    private final List<Consumer<GossipKey>> onRemoval = new CopyOnWriteArrayList<>();
    private volatile List<GossipKey> keys;

    /**
     * What is configured.
     *
     * @param encrypt the first key in base64, or empty; what the file holds takes precedence
     * @param verifyIncoming false: plain text is accepted too
     * @param verifyOutgoing false: this node sends plain text
     * @param required whether there has to be a key
     * @param allowedNetworks where other members may be; none for anywhere
     */
    public record Config(
            String encrypt,
            boolean verifyIncoming,
            boolean verifyOutgoing,
            boolean required,
            boolean keyringFile,
            List<IpNetwork> allowedNetworks) {}

    private Keyring(List<GossipKey> keys, @Nullable Path file, Config config) {
        this.keys = keys;
        this.file = file;
        this.config = config;
    }

    /**
     * The ring of the file or, where there is none, of the configured key, which is then written.
     *
     * @param file a JSON list of keys, where the configuration lets it be kept; null: in memory
     *     only
     * @throws IOException for the user: when the file holds something else, or a key is required
     *     and there is none
     */
    public static Keyring of(Config config, @Nullable Path file) throws IOException {
        Path kept = config.keyringFile() ? file : null;
        List<GossipKey> keys = kept != null && Files.exists(kept) ? read(kept) : List.of();
        String encrypt = config.encrypt();
        if (keys.isEmpty() && !encrypt.isEmpty()) {
            keys = List.of(GossipKey.of(encrypt));
            write(kept, keys);
        }
        if (config.required() && keys.isEmpty()) {
            throw new IOException(
                    "encrypt_verify_incoming or encrypt_verify_outgoing is set, but there is no key: set encrypt (\"registry keygen\" makes one), or remove both");
        }
        if (!encrypt.isEmpty() && !keys.getFirst().equals(GossipKey.of(encrypt))) {
            log.warn("encrypt is not the primary key of the keyring, which is used: file={}", file);
        }
        return new Keyring(keys, keys.isEmpty() ? null : kept, config);
    }

    /** Encrypts nothing. */
    public static Keyring off() {
        return new Keyring(List.of(), null, new Config("", false, false, false, false, List.of()));
    }

    private static List<GossipKey> read(Path file) throws IOException {
        try {
            String[] keys = Json.read(Files.readAllBytes(file), String[].class);
            return Arrays.stream(keys).map(GossipKey::of).toList();
        } catch (IOException | UncheckedIOException | IllegalArgumentException e) {
            throw new IOException(
                    "keyring \"" + file + "\" is not readable: " + DurableFiles.explain(e), e);
        }
    }

    /** When it returns the ring is on the disk, whole, and never was readable by others. */
    private static void write(@Nullable Path file, List<GossipKey> keys) throws IOException {
        if (file != null) {
            DurableFiles.replace(file, Json.write(keys.stream().map(GossipKey::text).toList()));
        }
    }

    public boolean admits(InetAddress peer) {
        List<IpNetwork> networks = config.allowedNetworks();
        return networks.isEmpty() || networks.stream().anyMatch(each -> each.contains(peer));
    }

    public boolean isOn() {
        return !keys.isEmpty();
    }

    /** Whether plain text is neither sent nor accepted. */
    public boolean isStrict() {
        return isOn() && config.verifyIncoming() && config.verifyOutgoing();
    }

    /** Returns whether incoming peers must prove that they have a key. */
    boolean isRequired() {
        return isOn() && config.verifyIncoming();
    }

    /** Returns whether the key is currently installed. */
    public boolean contains(GossipKey key) {
        return keys.contains(key);
    }

    public boolean speaksPlain() {
        return !isOn() || !config.verifyOutgoing();
    }

    /** Only while it is on. */
    public GossipKey primary() {
        return keys.getFirst();
    }

    /** The primary one first. */
    public List<GossipKey> all() {
        return keys;
    }

    @Nullable GossipKey find(long id) {
        return keys.stream().filter(key -> key.id() == id).findFirst().orElse(null);
    }

    /** Base64, the primary one first. */
    public List<String> keys() {
        return keys.stream().map(GossipKey::text).toList();
    }

    /**
     * Adds a key that decrypts and does not encrypt yet.
     *
     * @throws IOException when it can't be kept
     * @throws IllegalArgumentException for what is no key; so do the others
     */
    public synchronized void install(String base64) throws IOException {
        GossipKey key = GossipKey.of(base64);
        if (!keys.contains(key)) {
            var next = new ArrayList<>(keys);
            next.add(key);
            change(next);
        }
    }

    /** Makes an installed key the primary one. */
    public synchronized void use(String base64) throws IOException {
        GossipKey key = GossipKey.of(base64);
        var next = new ArrayList<>(keys);
        if (!next.remove(key)) {
            throw new IllegalArgumentException("Requested key is not in the keyring");
        }
        next.addFirst(key);
        change(next);
    }

    /** Takes out a key that is not the primary one; what is sealed with it opens no more. */
    public synchronized void remove(String base64) throws IOException {
        GossipKey key = GossipKey.of(base64);
        if (key.equals(primary())) {
            throw new IllegalArgumentException("Removing the primary key is not allowed");
        }
        var next = new ArrayList<>(keys);
        if (next.remove(key)) {
            change(next);
            onRemoval.forEach(listener -> listener.accept(key));
        }
    }

    public void onRemoval(Consumer<GossipKey> listener) {
        onRemoval.add(listener);
    }

    private void change(List<GossipKey> next) throws IOException {
        write(file, next);
        keys = List.copyOf(next);
    }
}
