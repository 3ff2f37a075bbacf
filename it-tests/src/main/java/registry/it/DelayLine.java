package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import registry.common.harness.CleanupReaper;
import registry.testsupport.Prerequisites;

/**
 * A pair of TAP devices that adds latency: a frame written to one device is delivered to the other after a delay. A
 * helper process forwards the frames, because {@code netem} is often unavailable.
 */
final class DelayLine implements AutoCloseable {
    private final Process process;
    private final OutputStream delays;

    private DelayLine(Process process) {
        this.process = process;
        this.delays = process.getOutputStream();
    }

    /**
     * Creates the two TAP devices and starts forwarding frames between them.
     *
     * @param namespace the path of the network namespace in which to create the devices, such as
     *     {@code /run/netns/NAME}
     */
    static DelayLine open(Path namespace, String firstDevice, String secondDevice) throws IOException {
        Prerequisites.requirePrograms("python3");
        String script;
        try (InputStream in = DelayLine.class.getResourceAsStream("delay.py")) {
            script = new String(Objects.requireNonNull(in).readAllBytes(), UTF_8);
        }
        Process process = new ProcessBuilder(
                        List.of("nsenter", "--net=" + namespace, "python3", "-c", script, firstDevice, secondDevice))
                .redirectError(Redirect.INHERIT)
                .start();
        CleanupReaper.killOnExit(process);
        var line = new DelayLine(process);
        var output = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
        if (!"ready".equals(output.readLine())) {
            line.close();
            throw new IOException("failed to create TAP devices: python3 and /dev/net/tun are required");
        }
        return line;
    }

    /** Sets the delay for subsequent frames. Frames are never reordered. */
    void setDelay(Duration delay) throws IOException {
        delays.write((delay.toMillis() + "\n").getBytes(UTF_8));
        delays.flush();
    }

    /** Removes the devices and drops any frames in flight. */
    @Override
    public void close() throws IOException {
        process.destroyForcibly();
        try {
            process.waitFor();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}
