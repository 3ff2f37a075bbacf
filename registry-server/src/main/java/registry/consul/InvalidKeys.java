package registry.consul;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharsetDecoder;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import registry.server.kv.KvTable;
import registry.server.state.State;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * KV keys that are not valid UTF-8, which Consul can store and the registry cannot. An import replays them under
 * escaped names, because a later command may delete them, and fails if one remains.
 */
public final class InvalidKeys {
    /** An invalid byte is added to this value. The result is an unpaired surrogate, which no valid key contains. */
    private static final int ESCAPE = 0xdc00;

    private static final int MAX_LISTED = 10;

    private InvalidKeys() {}

    /**
     * Returns the error with which such keys would fail the import of an archive or data directory, or the reason why
     * they cannot be listed. The result is empty if there are none, or if the data is unreadable.
     */
    public static Optional<String> findError(Path path) {
        boolean occurs = false;
        try {
            ConsulState state = ConsulState.open(path);
            // A conversion needs much more memory than this scan.
            occurs = occursIn(state);
            if (occurs) {
                state.convert("");
            }
            return Optional.empty();
        } catch (IOException | MessagePackException e) {
            return occurs ? Optional.ofNullable(e.getMessage()) : Optional.empty();
        }
    }

    private static boolean occursIn(ConsulState state) throws IOException {
        var found = new AtomicBoolean();
        state.rows((type, row, bytes) -> {
            if (MessageType.of(type) == MessageType.KVS && row.path("Key").isBinary()) {
                found.set(true);
            }
        });
        state.log((index, command) -> {
            MessageType type = MessageType.of(Byte.toUnsignedInt(command[0]));
            if (type == MessageType.KVS || type == MessageType.TXN) {
                var in = MessagePack.newDefaultUnpacker(command, 1, command.length - 1);
                if (MsgpackDecoder.read(in, false).findValues("Key").stream().anyMatch(key -> key.isBinary())) {
                    found.set(true);
                }
            }
        });
        return found.get();
    }

    /** Decodes a key, so that different keys remain different and valid prefixes still match. */
    static String escape(byte[] key) {
        ByteBuffer in = ByteBuffer.wrap(key);
        CharBuffer out = CharBuffer.allocate(key.length);
        CharsetDecoder decoder = UTF_8.newDecoder();
        while (decoder.decode(in, out, true).isError()) {
            out.put((char) (ESCAPE + Byte.toUnsignedInt(in.get())));
        }
        return out.flip().toString();
    }

    /** Removes what deleted keys with escaped names have left behind. */
    static boolean forgetDeleted(Tx tx) {
        for (TableDef<?> table : List.of(KvTable.TOMBSTONES, KvTable.DELAYS)) {
            escapedKeys(tx.table(table).rows().keySet()).forEach(key -> tx.delete(table, key));
        }
        return true;
    }

    /** Throws an exception that lists the keys with escaped names, if the state has any. */
    static void requireNone(State state) throws IOException {
        List<String> keys = escapedKeys(state.table(KvTable.PAIRS).rows().keySet());
        if (!keys.isEmpty()) {
            throw new IOException(("Consul has KV keys that are not valid UTF-8 and would be lost (%d in total): %s. "
                            + "Rename or delete them in Consul, and then repeat the migration from its current data")
                    .formatted(
                            keys.size(),
                            keys.stream()
                                    .limit(MAX_LISTED)
                                    .map(InvalidKeys::urlPath)
                                    .collect(Collectors.joining(", "))));
        }
    }

    private static List<String> escapedKeys(Collection<String> keys) {
        return keys.stream()
                .filter(key -> key.codePoints().anyMatch(InvalidKeys::isEscape))
                .toList();
    }

    private static boolean isEscape(int codePoint) {
        return codePoint >= ESCAPE && codePoint <= ESCAPE + 0xff;
    }

    private static String urlPath(String key) {
        return key.codePoints()
                .mapToObj(each -> isEscape(each)
                        ? "%%%02X".formatted(each - ESCAPE)
                        : URLEncoder.encode(Character.toString(each), UTF_8)
                                .replace("+", "%20")
                                .replace("%2F", "/"))
                .collect(Collectors.joining("", "/v1/kv/", ""));
    }
}
