package registry.common.cli;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.common.os.SystemError;

/** An unbuffered {@link PrintStream} that remembers why a write failed. */
public final class StandardOutput extends PrintStream {
    private final Recorder recorder;

    private static final class Recorder extends OutputStream {
        private final OutputStream destination;
        private volatile @Nullable IOException failure;

        Recorder(OutputStream destination) {
            this.destination = destination;
        }

        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            try {
                destination.write(bytes, offset, length);
            } catch (IOException e) {
                failure = e;
                throw e;
            }
        }

        @Override
        public void close() throws IOException {
            destination.close();
        }
    }

    public StandardOutput(OutputStream destination) {
        var recorder = new Recorder(destination);
        super(recorder, false, StandardCharsets.UTF_8);
        this.recorder = recorder;
    }

    /** Replaces {@code System.out}. */
    public static void install() {
        System.setOut(new StandardOutput(new FileOutputStream(FileDescriptor.out)));
    }

    /**
     * Returns the error message if output was lost. It is no error if the reader of a pipe has exited early, as
     * {@code head} and {@code grep -q} do.
     */
    public static Optional<String> errorOf(PrintStream stream) {
        String message = "Error writing to standard output";
        IOException failure = stream instanceof StandardOutput output ? output.recorder.failure : null;
        if (failure == null) {
            return stream.checkError() ? Optional.of(message) : Optional.empty();
        }
        return SystemError.BROKEN_PIPE.matches(failure)
                ? Optional.empty()
                : Optional.of(message + ": " + failure.getMessage());
    }
}
