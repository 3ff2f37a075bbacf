package registry.rpc.transport;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;

/** One end of a connection within this process. It implements only what a TLS handshake needs. */
final class PipeSocket extends Socket {
    private final InputStream in;
    private final OutputStream out;

    PipeSocket(Pipe incoming, Pipe outgoing) {
        in = Channels.newInputStream(incoming.source());
        out = Channels.newOutputStream(outgoing.sink());
    }

    @Override
    public boolean isConnected() {
        return true;
    }

    @Override
    public InetAddress getInetAddress() {
        return InetAddress.getLoopbackAddress();
    }

    @Override
    public int getPort() {
        return 0;
    }

    @Override
    public InputStream getInputStream() {
        return in;
    }

    @Override
    public OutputStream getOutputStream() {
        return out;
    }

    @Override
    public void shutdownOutput() throws IOException {
        out.close();
    }

    @Override
    public void close() throws IOException {
        try (in;
                out) {
            super.close();
        }
    }
}
