package registry.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** A running {@code registry test-cluster} process, with clients for its APIs. */
final class ClusterProcess {
    private static final Duration AGENT_TIMEOUT = Duration.ofMinutes(1);

    private final Process process;
    private final HttpClient http;
    private final Json startupLine;

    /** An operation that can block. */
    interface Call<T> {
        T run() throws IOException, InterruptedException;
    }

    /** Starts the command and blocks until the cluster is ready. */
    ClusterProcess(List<String> command) throws IOException {
        process = new ProcessBuilder(command).redirectErrorStream(true).start();
        try {
            http = HttpClient.newBuilder()
                    .version(HttpClient.Version.HTTP_1_1)
                    .proxy(HttpClient.Builder.NO_PROXY)
                    .build();
            startupLine = readStartupLine(command);
        } catch (IOException | RuntimeException e) {
            process.getOutputStream().close();
            throw e;
        }
    }

    /** Skips other output, such as the progress messages of {@code docker run}. */
    private Json readStartupLine(List<String> command) throws IOException {
        BufferedReader output = process.inputReader(UTF_8);
        var skipped = new StringBuilder();
        for (String line = output.readLine(); line != null; line = output.readLine()) {
            if (line.startsWith("{\"agents\"")) {
                return Json.parse(line);
            }
            skipped.append('\n').append(line);
        }
        throw new IllegalStateException(String.join(" ", command) + " exited before the cluster was ready:" + skipped);
    }

    Json startupLine() {
        return startupLine;
    }

    /** Runs a command of the control API, and returns the state of the cluster afterward. */
    Json command(String name, Map<String, ?> fields) {
        return control(name, "POST", Json.write(fields));
    }

    /** Reads a path of the control API. */
    Json query(String path) {
        return control(path, "GET", "");
    }

    private Json control(String path, String method, String body) {
        URI uri = URI.create(startupLine.get("control").text() + "/v1/" + path);
        HttpResponse<String> response = send(HttpRequest.newBuilder(uri)
                .header("Authorization", "Bearer " + startupLine.get("secret").text())
                .method(method, BodyPublishers.ofString(body)));
        Json json = Json.parse(response.body());
        if (response.statusCode() == 200) {
            return json;
        }
        String error = path + ": " + json.get("error").text();
        throw response.statusCode() == 400 || response.statusCode() == 404
                ? new IllegalArgumentException(error)
                : new IllegalStateException(error);
    }

    /** Sends a request with the management token to an agent, and returns the response body. */
    String callAgent(String method, URI uri, byte[] body) {
        HttpResponse<String> response = send(HttpRequest.newBuilder(uri)
                .timeout(AGENT_TIMEOUT)
                .header("X-Consul-Token", startupLine.get("token").text())
                .method(method, BodyPublishers.ofByteArray(body)));
        if (response.statusCode() != 200) {
            throw new IllegalStateException(
                    "%s %s: %s %s".formatted(method, uri, response.statusCode(), response.body()));
        }
        return response.body();
    }

    private HttpResponse<String> send(HttpRequest.Builder builder) {
        HttpRequest request = builder.build();
        return unchecked("call " + request.uri(), () -> http.send(request, BodyHandlers.ofString(UTF_8)));
    }

    /** Blocks until the agents have exited and their data is deleted. */
    void close() {
        unchecked("stop the cluster", () -> {
            process.getOutputStream().close();
            return process.waitFor();
        });
    }

    /** Runs a call, and reports its failure as "failed to {@code action}". */
    static <T> T unchecked(String action, Call<T> call) {
        try {
            return call.run();
        } catch (IOException e) {
            throw new UncheckedIOException("failed to " + action + ": " + e, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("failed to " + action + ": interrupted", e);
        }
    }
}
