package registry.agent.check;

import java.io.IOException;
import java.io.OutputStream;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.net.PercentEncoding;
import registry.common.os.OutputTail;
import registry.common.tls.ClientTls;
import tools.jackson.databind.JsonNode;

/**
 * A check that runs a command inside a container through the Docker API, which Podman also provides. The exit status is
 * interpreted as in {@link ScriptCheck}. The check is critical if the container is not running.
 *
 * @param shell ignored, because the check's {@code args} are executed without a shell, as in Consul 1.9.8
 */
public record DockerCheck(String dockerContainerId, String shell) implements Check {
    private static final String DEFAULT_ENGINE = "unix:///var/run/docker.sock";
    private static final int FRAME_LENGTH_OFFSET = 4;
    private static final int FRAME_HEADER_BYTES = FRAME_LENGTH_OFFSET + Integer.BYTES;

    @Override
    public CheckResult run(Context context) throws InterruptedException {
        return run(context, engine(System.getenv()));
    }

    static URI engine(Map<String, String> environment) {
        String host = environment.getOrDefault("DOCKER_HOST", "");
        return URI.create(host.isEmpty() ? DEFAULT_ENGINE : host.replaceFirst("^tcp:", "http:"));
    }

    /**
     * Runs the command on a platform thread, so that endless output cannot occupy a carrier thread. The timeout covers
     * all requests together.
     */
    CheckResult run(Context context, URI engine) throws InterruptedException {
        var output = new OutputTail(context.maxBytes());
        var exec = new FutureTask<>(() -> exec(context, engine, output));
        Thread.ofPlatform().name("command-output").daemon().start(exec);
        try {
            return exec.get(context.timeout().toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            return ScriptCheck.timedOut(context.timeout(), output);
        } catch (ExecutionException e) {
            throw new IllegalStateException(e.getCause());
        } finally {
            exec.cancel(true);
        }
    }

    private CheckResult exec(Context context, URI engine, OutputTail output) throws InterruptedException {
        Map<String, String> json = Map.of("Content-Type", "application/json");
        try (var docker = RegistryClient.shortLived(engine, json, ClientTls.DEFAULT)) {
            String container = "/containers/" + PercentEncoding.path(dockerContainerId);
            var execConfig = Map.of(
                    "AttachStdout",
                    true,
                    "AttachStderr",
                    true,
                    "Cmd",
                    context.definition().args());
            byte[] body = Json.write(execConfig);
            Response created = docker.send("POST", container + "/exec", body, context.timeout());
            String exec = "/exec/" + parseResponse(created).path("Id").asString("");
            byte[] start = Json.write(Map.of("Detach", false, "Tty", false));
            requireOk(docker.send("POST", exec + "/start", start, context.timeout(), new FrameDecoder(output)));
            JsonNode execInfo = parseResponse(docker.get(exec + "/json", context.timeout()));
            return ScriptCheck.result(execInfo.path("ExitCode").asInt(-1), output);
        } catch (SocketTimeoutException e) {
            return ScriptCheck.timedOut(context.timeout(), output);
        } catch (IOException e) {
            return CheckResult.critical("failed to run check through Docker at " + engine + ": " + e.getMessage());
        }
    }

    private static JsonNode parseResponse(Response response) throws IOException {
        requireOk(response);
        return Json.tree(response.body());
    }

    private static void requireOk(Response response) throws IOException {
        if (!response.isOk()) {
            throw new IOException(response.status() + " " + response.text().strip());
        }
    }

    /**
     * A decoder for Docker's multiplexed output stream. Each frame consists of the stream type, three zero bytes, a
     * four-byte length, and the payload.
     */
    private static final class FrameDecoder extends OutputStream {
        private final OutputTail output;
        private final ByteBuffer header = ByteBuffer.allocate(FRAME_HEADER_BYTES);
        private long remainingPayload;

        FrameDecoder(OutputTail output) {
            this.output = output;
        }

        @Override
        public void write(int b) {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int from, int length) {
            ByteBuffer input = ByteBuffer.wrap(bytes, from, length);
            while (input.hasRemaining()) {
                if (remainingPayload > 0) {
                    byte[] chunk = new byte[(int) Math.min(input.remaining(), remainingPayload)];
                    input.get(chunk);
                    output.write(chunk, chunk.length);
                    remainingPayload -= chunk.length;
                } else if (!header.put(input.get()).hasRemaining()) {
                    remainingPayload = Integer.toUnsignedLong(header.getInt(FRAME_LENGTH_OFFSET));
                    header.clear();
                }
            }
        }
    }
}
