package registry.agent.check;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.OutputStream;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Answer;
import registry.common.net.PercentEncoding;
import registry.common.tls.ClientTls;
import registry.common.util.ByteArrays;

/**
 * A check that runs a command inside a container through the Docker API, which Podman also
 * provides. The exit status is interpreted as in {@link ScriptCheck}. The check is critical if the
 * container is not running.
 *
 * @param shell ignored, because {@code args} is executed directly, as in Consul 1.9.8
 */
public record DockerCheck(String dockerContainerId, String shell) implements Check {
    private static final URI ENGINE =
            URI.create(
                    Objects.requireNonNullElse(
                                    System.getenv("DOCKER_HOST"), "unix:///var/run/docker.sock")
                            .replaceFirst("^tcp:", "http:"));

    private static final int FRAME_HEAD = 8;

    @Override
    public CheckResult run(Context with) throws InterruptedException {
        return run(with, ENGINE);
    }

    CheckResult run(Context with, URI engine) throws InterruptedException {
        var output = new OutputTail(with.maxBytes());
        Map<String, String> json = Map.of("Content-Type", "application/json");
        try (var docker = RegistryClient.shortLived(engine, json, ClientTls.DEFAULT)) {
            String container = "/containers/" + PercentEncoding.path(dockerContainerId);
            var program =
                    Map.of(
                            "AttachStdout",
                            true,
                            "AttachStderr",
                            true,
                            "Cmd",
                            with.definition().args());
            byte[] body = Json.write(program);
            Answer made = docker.send("POST", container + "/exec", body, with.timeout());
            String exec = "/exec/" + read(made).path("Id").asText();
            byte[] start = Json.write(Map.of("Detach", false, "Tty", false));
            docker.send("POST", exec + "/start", start, with.timeout(), new Frames(output));
            JsonNode end = read(docker.get(exec + "/json", with.timeout()));
            return ScriptCheck.result(end.path("ExitCode").asInt(-1), output, with.maxBytes());
        } catch (SocketTimeoutException e) {
            return ScriptCheck.timedOut(with.timeout(), output, with.maxBytes());
        } catch (IOException e) {
            return CheckResult.critical(
                    "failed to run check through Docker at " + engine + ": " + e.getMessage());
        }
    }

    private static JsonNode read(Answer answer) throws IOException {
        if (!answer.isOk()) {
            throw new IOException(answer.status() + " " + answer.text().strip());
        }
        return Json.tree(answer.body());
    }

    /**
     * A decoder for Docker's multiplexed output stream. Each frame consists of the stream type,
     * three zero bytes, a four-byte length, and the payload.
     */
    private static final class Frames extends OutputStream {
        private final OutputTail output;
        private byte[] head = ByteArrays.NONE;
        private long left;

        Frames(OutputTail output) {
            this.output = output;
        }

        @Override
        public void write(int b) {
            write(new byte[] {(byte) b}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int from, int length) {
            int end = from + length;
            for (int at = from; at < end; ) {
                boolean isHead = left == 0;
                int next = (int) Math.min(end, at + (isHead ? FRAME_HEAD - head.length : left));
                byte[] piece = Arrays.copyOfRange(bytes, at, next);
                at = next;
                if (!isHead) {
                    output.write(piece, piece.length);
                    left -= piece.length;
                    continue;
                }
                head = ByteArrays.of(head, piece);
                if (head.length == FRAME_HEAD) {
                    left = Integer.toUnsignedLong(ByteBuffer.wrap(head).getInt(4));
                    head = ByteArrays.NONE;
                }
            }
        }
    }
}
