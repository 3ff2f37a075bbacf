package registry.agent.watch;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import registry.agent.config.WatchDefinition;
import registry.agent.config.WatchType;
import registry.api.ApiException;
import registry.api.compat.WatchJsonDefaults;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.limit.DecodingMemory;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.NullNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The HTTP request that a watch sends, and the function that converts the response to the handler's input. The behavior
 * follows Consul 1.9.8.
 *
 * @param target the request path and query string, without the index and the wait time
 * @param transform the function that converts the response body to the handler's input
 */
record WatchPlan(WatchType type, String target, UnaryOperator<JsonNode> transform) {
    static WatchPlan of(WatchDefinition definition) {
        WatchType type = definition.supportedType();
        ObjectNode parameters = definition.parameters();
        var query = new UrlQuery()
                .addIfNotEmpty("filter", text(parameters, "filter"))
                .addIf(parameters.path("stale").asBoolean(false), "stale", "")
                .addIfNotEmpty("dc", text(parameters, "datacenter"));
        String path = switch (type) {
            case KEY -> kvPath(text(parameters, "key"));
            case KEYPREFIX -> {
                query.add("recurse", "");
                yield kvPath(text(parameters, "prefix"));
            }
            case SERVICES -> "/v1/catalog/services";
            case NODES -> "/v1/catalog/nodes";
            case SERVICE -> {
                tags(parameters.path("tag")).forEach(tag -> query.add("tag", tag));
                query.addIf(parameters.path("passingonly").asBoolean(false), "passing", "1");
                yield UrlQuery.path("/v1/health/service/", text(parameters, "service"));
            }
            case CHECKS -> checksPath(text(parameters, "service"), text(parameters, "state"));
            case EVENT -> {
                query.addIfNotEmpty("name", text(parameters, "name"));
                yield "/v1/event/list";
            }
            case HEALTH -> "/v1/health/summary";
        };
        UnaryOperator<JsonNode> transform = switch (type) {
            case KEY -> body -> WatchJsonDefaults.pair(body.path(0));
            case KEYPREFIX -> WatchJsonDefaults::pairs;
            case SERVICE -> WatchJsonDefaults::fillInEntries;
            case CHECKS -> WatchJsonDefaults::fillInChecks;
            default -> body -> body;
        };
        return new WatchPlan(type, path + query.encoded(), transform);
    }

    /**
     * Returns the path and query string of a blocking query that waits up to {@code wait} for a change after
     * {@code index}. If {@code index} is 0, the query does not block.
     */
    String targetSince(long index, Duration wait) {
        if (index == 0) {
            return target;
        }
        String separator = target.contains("?") ? "&" : "?";
        String waitParameter = "wait=" + wait.toSeconds() + "s";
        return target + separator + waitParameter + "&index=" + Long.toUnsignedString(index);
    }

    /**
     * Converts a response to the handler's input.
     *
     * @throws IOException if the response is an error, is not valid JSON or is too large
     */
    JsonNode result(Response response) throws IOException {
        if (response.status() == 404 && (type == WatchType.KEY || type == WatchType.KEYPREFIX)) {
            // The key does not exist, or no key has the prefix.
            return NullNode.getInstance();
        }
        if (response.status() == 301) {
            String location = response.header("Location").orElse("").split("\\?", 2)[0];
            throw new IOException(
                    "the watched name has an empty, \".\" or \"..\" segment; its normalized path is " + location);
        }
        if (response.status() != 200) {
            throw new IOException("Unexpected response code: %d (%s)".formatted(response.status(), response.text()));
        }
        try {
            return transform.apply(DecodingMemory.tree(response.body()));
        } catch (UncheckedIOException e) {
            throw new IOException("the response is not valid JSON", e);
        } catch (ApiException e) {
            throw new IOException(e.text(), e);
        }
    }

    /** Ignores a leading slash, as the {@code kv} commands and Consul's watches do. */
    private static String kvPath(String key) {
        return UrlQuery.path("/v1/kv/", key.startsWith("/") ? key.substring(1) : key);
    }

    private static String checksPath(String service, String state) {
        return service.isEmpty()
                ? UrlQuery.path("/v1/health/state/", state.isEmpty() ? "any" : state)
                : UrlQuery.path("/v1/health/checks/", service);
    }

    private static List<String> tags(JsonNode parameters) {
        var tags = new ArrayList<String>();
        if (parameters.isString()) {
            tags.add(parameters.stringValue());
        }
        parameters.forEach(tag -> tags.add(tag.asString("")));
        return tags;
    }

    private static String text(ObjectNode parameters, String name) {
        return parameters.path(name).asString("");
    }
}
