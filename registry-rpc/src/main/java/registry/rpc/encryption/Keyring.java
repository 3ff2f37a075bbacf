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

    /** Whether the keyring file holds only a configured key that no other member has accepted. */
    private volatile boolean provisional;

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
     * Opens the keyring file, or creates it with the configured key.
     *
     * <p>The file takes precedence over the configuration, because keys are rotated at run time.
     * The exception is a {@linkplain #confirm provisional} file, whose key may simply be wrong.
     *
     * @param file a JSON list of keys; null to keep the keyring only in memory
     * @throws IOException if the file is invalid, or a key is required and there is none
     */
    public static Keyring of(Config config, @Nullable Path file) throws IOException {
        Path kept = config.keyringFile() ? file : null;
        List<GossipKey> keys = kept != null && Files.exists(kept) ? read(kept) : List.of();
        boolean provisional = kept != null && isProvisional(kept, keys);
        String encrypt = config.encrypt();
        if (!encrypt.isEmpty() && (keys.isEmpty() || provisional)) {
            keys = List.of(GossipKey.of(encrypt));
            write(kept, keys);
            if (kept != null) {
                DurableFiles.replace(provisionalMarker(kept), fingerprint(keys));
                provisional = true;
            }
        }
        if (config.required() && keys.isEmpty()) {
            throw new IOException(
                    "encrypt_verify_incoming or encrypt_verify_outgoing is set, but there is no key: set encrypt (\"registry keygen\" makes one), or remove both");
        }
        if (!encrypt.isEmpty() && !keys.getFirst().equals(GossipKey.of(encrypt))) {
            log.warn(
                    "encrypt is ignored because the keyring file has a different primary key; to use encrypt, stop the agent and delete the file: file={}",
                    file);
        }
        var keyring = new Keyring(keys, keys.isEmpty() ? null : kept, config);
        keyring.provisional = provisional;
        return keyring;
    }

    private static Path provisionalMarker(Path file) {
        return file.resolveSibling(file.getFileName() + ".provisional");
    }

    /** Identifies the keys, so that the marker does not apply to a file that was edited since. */
    private static byte[] fingerprint(List<GossipKey> keys) {
        return Json.write(keys.stream().map(GossipKey::id).toList());
    }

    private static boolean isProvisional(Path file, List<GossipKey> keys) throws IOException {
        Path marker = provisionalMarker(file);
        return Files.exists(marker) && Arrays.equals(Files.readAllBytes(marker), fingerprint(keys));
    }

    /** Returns whether {@link #confirm} still has to be called. */
    public boolean isProvisional() {
        return provisional;
    }

    /**
     * Records that this node has joined other members with its key. Until this is called or the
     * keys are changed, the keyring file is provisional: a different configured key replaces it at
     * the next start. Blocks on disk I/O.
     */
    public synchronized void confirm() throws IOException {
        if (provisional && file != null) {
            Files.deleteIfExists(provisionalMarker(file));
            provisional = false;
        }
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
        confirm();
        write(file, next);
        keys = List.copyOf(next);
    }
}
