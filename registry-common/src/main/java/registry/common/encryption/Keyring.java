package registry.common.encryption;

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
import registry.common.net.IpAddresses;
import registry.common.net.IpNetwork;
import registry.common.os.DurableFiles;

/**
 * This node's gossip keys, which protect gossip and the RPC port. The first key is the primary key and is used for
 * encryption; all keys can decrypt. If there is a keyring file, a change is written to it before taking effect. This
 * class is thread-safe, and reads do not lock.
 */
public final class Keyring {
    private static final Logger log = LoggerFactory.getLogger(Keyring.class);

    private final @Nullable Path file;
    private final Config config;
    private final List<Consumer<GossipKey>> onRemoval = new CopyOnWriteArrayList<>();
    private volatile List<GossipKey> keys;

    /**
     * Whether the keyring file is provisional. A provisional file contains only the configured key, and this node has
     * not yet used that key to join other members.
     */
    private volatile boolean provisional;

    /**
     * The gossip encryption settings.
     *
     * @param encrypt the initial key in Base64, or an empty string; the keyring file takes precedence
     * @param verifyIncoming whether unencrypted incoming traffic is rejected
     * @param trustsOwnHost whether an empty keyring exempts the peers on this host from {@code verifyIncoming}. A
     *     server with ACLs must not do that, because any local user could join it as a server and read all data.
     * @param verifyOutgoing whether outgoing traffic is encrypted
     * @param required whether the configuration asks for encryption, so that a missing key is logged
     * @param keyringFile whether the keyring is stored on disk
     * @param allowedNetworks the networks from which members may connect, or an empty list for any
     */
    public record Config(
            String encrypt,
            boolean verifyIncoming,
            boolean trustsOwnHost,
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
     * <p>The file normally takes precedence over the configured key, because keys are rotated at run time. However, the
     * file is {@linkplain #confirm provisional} until this node has used its key to join other members. A provisional
     * key may be wrong, so the configured key replaces it.
     *
     * @param file the keyring file, which contains a JSON list of keys; null to keep the keyring only in memory
     * @throws IOException if the file is invalid
     */
    public static Keyring open(Config config, @Nullable Path file) throws IOException {
        Path keyringFile = config.keyringFile() ? file : null;
        List<GossipKey> keys = keyringFile != null && Files.exists(keyringFile) ? read(keyringFile) : List.of();
        boolean provisional = keyringFile != null && isProvisional(keyringFile, keys);
        String encrypt = config.encrypt();
        if (!encrypt.isEmpty() && (keys.isEmpty() || provisional)) {
            keys = List.of(GossipKey.of(encrypt));
            write(keyringFile, keys);
            if (keyringFile != null) {
                DurableFiles.replace(provisionalMarker(keyringFile), fingerprint(keys));
                provisional = true;
            }
        }
        if (config.required() && keys.isEmpty()) {
            log.warn("encrypt_verify_incoming and encrypt_verify_outgoing encrypt nothing because there "
                    + "is no key: set encrypt (generate a key with \"registry keygen\")");
        }
        if (!encrypt.isEmpty() && !keys.getFirst().equals(GossipKey.of(encrypt))) {
            log.warn(
                    "the encrypt setting is ignored because the keyring file has a different primary key. To use the key from the encrypt setting, stop the agent and delete the keyring "
                            + "file: file={}",
                    file);
        }
        var keyring = new Keyring(keys, keys.isEmpty() ? null : keyringFile, config);
        keyring.provisional = provisional;
        return keyring;
    }

    /**
     * Returns whether the keyring that {@link #open} would return {@linkplain #isOwnHostOnly() admits only its own
     * host}. Writes nothing.
     *
     * @throws IOException if the answer depends on the file, and the file is inaccessible or invalid
     */
    public static boolean wouldBeOwnHostOnly(Config config, @Nullable Path file) throws IOException {
        return config.verifyIncoming()
                && config.encrypt().isEmpty()
                && (file == null
                        || !config.keyringFile()
                        || Files.notExists(file)
                        || read(file).isEmpty());
    }

    /**
     * Returns whether {@code encrypt} is set to a key that the keyring of {@link #open} would lack, as after a
     * rotation. Writes nothing.
     *
     * @throws IOException if the file is inaccessible or invalid
     */
    public static boolean wouldLackConfiguredKey(Config config, Path file) throws IOException {
        if (config.encrypt().isEmpty() || !config.keyringFile() || Files.notExists(file)) {
            return false;
        }
        List<GossipKey> keys = read(file);
        return !keys.isEmpty() && !isProvisional(file, keys) && !keys.contains(GossipKey.of(config.encrypt()));
    }

    private static Path provisionalMarker(Path file) {
        return file.resolveSibling(file.getFileName() + ".provisional");
    }

    /**
     * Returns a fingerprint of the keys. The fingerprint is stored in a marker file, which identifies the keyring file
     * as provisional. If an operator changes the keys in the keyring file, the fingerprint no longer matches and the
     * marker is ignored.
     */
    private static byte[] fingerprint(List<GossipKey> keys) {
        return Json.write(keys.stream().map(GossipKey::id).toList());
    }

    private static boolean isProvisional(Path file, List<GossipKey> keys) throws IOException {
        Path marker = provisionalMarker(file);
        return Files.exists(marker) && Arrays.equals(Files.readAllBytes(marker), fingerprint(keys));
    }

    /**
     * Returns whether the keyring file is provisional. The file is provisional until this node has used its key to join
     * other members, or until the keys are changed. See {@link #confirm}.
     */
    public boolean isProvisional() {
        return provisional;
    }

    /**
     * Records that this node has used its key to join other members, which shows that the key is correct. Blocks on
     * disk I/O.
     *
     * <p>The keyring file is <em>provisional</em> until this method is called or the keys are changed. If the
     * configuration has a different key at the next start, that key replaces a provisional file.
     */
    public synchronized void confirm() throws IOException {
        if (provisional && file != null) {
            Files.deleteIfExists(provisionalMarker(file));
            provisional = false;
        }
    }

    /** Returns an empty keyring, which disables encryption. */
    public static Keyring off() {
        return new Keyring(List.of(), null, new Config("", false, true, false, false, false, List.of()));
    }

    private static List<GossipKey> read(Path file) throws IOException {
        try {
            String[] keys = Json.read(Files.readAllBytes(file), String[].class);
            return Arrays.stream(keys).map(GossipKey::of).toList();
        } catch (UncheckedIOException notAList) {
            // The parser's message can quote a key.
            throw new IOException(
                    "keyring \"" + file + "\" is not readable: expected a JSON list of keys in double quotes");
        } catch (IOException | IllegalArgumentException e) {
            throw new IOException("keyring \"" + file + "\" is not readable: " + DurableFiles.explain(e), e);
        }
    }

    /** Replaces the keyring file atomically and durably. The file is never readable by other users. */
    private static void write(@Nullable Path file, List<GossipKey> keys) throws IOException {
        if (file != null) {
            DurableFiles.replace(
                    file, Json.write(keys.stream().map(GossipKey::toBase64).toList()));
        }
    }

    public boolean admits(InetAddress peer) {
        List<IpNetwork> networks = config.allowedNetworks();
        return networks.isEmpty() || networks.stream().anyMatch(network -> network.contains(peer));
    }

    public boolean isEnabled() {
        return !keys.isEmpty();
    }

    /** Returns whether encryption is enforced for both incoming and outgoing traffic. */
    public boolean isStrict() {
        return isEnabled() && config.verifyIncoming() && config.verifyOutgoing();
    }

    /** Returns whether incoming peers must prove that they have a key. */
    boolean isRequired() {
        return isEnabled() && config.verifyIncoming();
    }

    /** Returns whether this node has a key, but also admits peers that have none. */
    public boolean isOptional() {
        return isEnabled() && !config.verifyIncoming();
    }

    /**
     * Returns whether at most the peers on this host are admitted without a certificate. This is the default for an
     * empty keyring.
     */
    public boolean isOwnHostOnly() {
        return !isEnabled() && config.verifyIncoming();
    }

    /** Returns whether not even the peers on this host are admitted without a certificate, for lack of a key. */
    public boolean excludesAllHosts() {
        return isOwnHostOnly() && !config.trustsOwnHost();
    }

    /** Returns whether the lack of a key excludes the peer at this address. */
    public boolean excludesHost(InetAddress peer) {
        return excludesAllHosts() || (isOwnHostOnly() && !IpAddresses.isOwn(peer));
    }

    /** Returns whether the key is currently installed. */
    public boolean contains(GossipKey key) {
        return keys.contains(key);
    }

    public boolean sendsPlaintext() {
        return !isEnabled() || !config.verifyOutgoing();
    }

    /** Returns the primary key. Must not be called on an empty keyring. */
    public GossipKey primary() {
        return keys.getFirst();
    }

    /** Returns all keys, starting with the primary key. */
    public List<GossipKey> all() {
        return keys;
    }

    @Nullable
    GossipKey find(long id) {
        return keys.stream().filter(key -> key.id() == id).findFirst().orElse(null);
    }

    /** Returns all keys in Base64, starting with the primary key. */
    public List<String> keys() {
        return keys.stream().map(GossipKey::toBase64).toList();
    }

    /**
     * Adds a key for decryption without making it the primary key. Does nothing if the key is already installed.
     *
     * @throws IOException if the keyring file cannot be written
     * @throws IllegalArgumentException if the key is invalid
     */
    public synchronized void install(String base64) throws IOException {
        GossipKey key = GossipKey.of(base64);
        if (!keys.contains(key)) {
            var next = new ArrayList<>(keys);
            next.add(key);
            change(next);
        }
    }

    /**
     * Makes an installed key the primary key.
     *
     * @throws IllegalArgumentException if the key is invalid or not installed
     */
    public synchronized void use(String base64) throws IOException {
        GossipKey key = GossipKey.of(base64);
        var next = new ArrayList<>(keys);
        if (!next.remove(key)) {
            throw new IllegalArgumentException("Requested key is not in the keyring");
        }
        next.addFirst(key);
        change(next);
    }

    /**
     * Removes a key, after which messages encrypted with it are rejected. Does nothing if the key is not installed.
     *
     * @throws IllegalArgumentException if the key is invalid or is the primary key
     */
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
