package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;

/**
 * The HTTP API of an agent under test. These methods use the shared timeout of all waits. If the timeout of a request
 * matters, use {@link #client} instead.
 */
public interface AgentApi {
    RegistryClient client();

    /** Returns the response without checking its status. */
    default Response send(String method, String path, String body) throws IOException, InterruptedException {
        return client().send(method, path, body.getBytes(UTF_8), WAIT_TIMEOUT);
    }

    /** Sends a request with the given ACL token. Does not check the status. */
    default Response sendAs(String token, String method, String path, String body)
            throws IOException, InterruptedException {
        try (var client = new RegistryClient(client().agent(), token)) {
            return client.send(method, path, body.getBytes(UTF_8), WAIT_TIMEOUT);
        }
    }

    /** Returns the response without checking its status. */
    default Response get(String path) throws IOException, InterruptedException {
        return client().get(path, WAIT_TIMEOUT);
    }

    /** Returns the parsed body. Fails the test unless the status is 200. */
    default JsonNode getJson(String path) throws IOException, InterruptedException {
        return Json.tree(requireOk(path, get(path)).body());
    }

    /** Returns the body without surrounding whitespace. Fails the test unless the status is 200. */
    default String put(String path, byte[] body) throws IOException, InterruptedException {
        return requireOk(path, client().put(path, body, WAIT_TIMEOUT)).text().strip();
    }

    /** See {@link #put(String, byte[])}. */
    default String put(String path, String body) throws IOException, InterruptedException {
        return put(path, body.getBytes(UTF_8));
    }

    /** Returns the parsed body, or a null node. Fails the test unless the status is 200. */
    default JsonNode putJson(String path, String body) throws IOException, InterruptedException {
        String text = put(path, body);
        return text.isEmpty() ? Json.mapper().nullNode() : Json.tree(text.getBytes(UTF_8));
    }

    private static Response requireOk(String path, Response response) {
        if (response.status() != 200) {
            throw new AssertionError("%s returned status %d: %s".formatted(path, response.status(), response.text()));
        }
        return response;
    }
}
