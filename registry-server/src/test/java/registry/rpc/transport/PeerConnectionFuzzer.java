package registry.rpc.transport;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicReference;
import registry.common.encryption.Admission;
import registry.common.encryption.Handshake;
import registry.common.encryption.Keyring;
import registry.common.util.ByteArrays;
import registry.server.Corpus;

/**
 * Fuzzes the byte stream of port 8300, which consists of the gossip key handshake, the peer handshake and the frames.
 * Port 8301 uses the same key handshake. Malformed input may cause an {@link IOException}, but never an unchecked
 * exception, and no input may pass the key handshake.
 */
public final class PeerConnectionFuzzer {
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;
    private static final int FRAME_HEADER_BYTES = 10;
    private static Keyring keyring;

    private PeerConnectionFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        String key = Base64.getEncoder().encodeToString(new byte[32]);
        keyring = Keyring.open(new Keyring.Config(key, false, true, true, false, true, List.of()), null);
        Corpus.add(ByteArrays.of(
                Handshake.MAGIC, new byte[32], (byte) 1, keyring.primary().id(), new byte[32]));
        Corpus.add(ByteArrays.of((byte) 1, (byte) 0, new byte[64]));
        Corpus.add(ByteArrays.of(
                new PeerHandshake((byte) 2, "cluster", "from", "to", 0).bytes(),
                FRAME_HEADER_BYTES + 1,
                REQUEST,
                7L,
                (byte) 1,
                (byte) 'x',
                FRAME_HEADER_BYTES,
                REPLY,
                1L,
                (byte) 1));
    }

    public static void fuzzerTestOneInput(byte[] input) {
        try {
            Handshake.dial(
                    Handshake.Context.RPC,
                    keyring.all(),
                    new ByteArrayInputStream(input),
                    OutputStream.nullOutputStream());
            throw new AssertionError("the client accepted a server without the key");
        } catch (IOException expected) {
            // The client rejected the input. Next, pass the same input to the server side.
        }
        try {
            PeerStream stream = PeerStream.accept(socket(input), null, keyring, _ -> {});
            if (stream.key() != null) {
                throw new AssertionError("the server accepted a client without the key");
            }

            readFrames(stream.readHandshake(), stream);
        } catch (IOException expected) {
            // The input is malformed.
        }
    }

    private static void readFrames(PeerHandshake handshake, PeerStream stream) {
        var loops = new ArrayList<Runnable>();
        var failure = new AtomicReference<Throwable>();
        ThreadFactory collectLoops = loop -> {
            loops.add(loop);
            return Thread.ofVirtual().unstarted(() -> {});
        };
        var echo = new Protocol(
                (byte) 2,
                "to",
                request -> request.reply(request.body()),
                1 << 20,
                1 << 20,
                collectLoops,
                Admission.Role.SERVER,
                true,
                0);
        var connection = new PeerConnection(handshake, echo, stream, false, () -> {}, _ -> {}, Long.MAX_VALUE);
        connection.start();
        var _ = connection.call((byte) 1, ByteArrays.NONE, 1, 0).whenComplete((_, cause) -> failure.set(cause));
        // Run the read loop first. It closes the connection at the end of the input, so the write
        // loop then exits instead of blocking.
        loops.reversed().forEach(Runnable::run);
        if (failure.get() instanceof RuntimeException e) {
            throw e;
        }
    }

    private static Socket socket(byte[] input) {
        var in = new ByteArrayInputStream(input);
        return new Socket() {
            @Override
            public InputStream getInputStream() {
                return in;
            }

            @Override
            public OutputStream getOutputStream() {
                return OutputStream.nullOutputStream();
            }

            @Override
            public InetAddress getInetAddress() {
                return InetAddress.getLoopbackAddress();
            }
        };
    }
}
