package registry.agent.autojoin;

import static registry.agent.autojoin.CloudClient.json;
import static registry.agent.autojoin.CloudClient.variable;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import registry.common.net.PercentEncoding;
import tools.jackson.databind.JsonNode;

/**
 * The Compute Engine instances with a network tag or a label. Like Consul, it calls {@code zones.list}, and then
 * {@code instances.list} for each zone. Each lookup obtains the service account's current token from the metadata
 * server.
 */
final class GceSource implements AddressSource {
    /** There are more than a hundred zones, which are too many to query in turn. */
    private static final int MAX_CONCURRENT_REQUESTS = 8;

    private final Optional<String> project;
    private final Optional<String> zonePattern;
    private final Optional<String> tag;
    private final Optional<String> labelKey;
    private final Optional<String> labelValue;

    GceSource(ProviderKeys keys) {
        project = keys.take("project_name");
        zonePattern = keys.take("zone_pattern");
        tag = keys.take("tag_value");
        labelKey = keys.take("label_key");
        labelValue = keys.take("label_value");
        if (labelKey.isPresent() != labelValue.isPresent()) {
            throw new IllegalArgumentException("label_key and label_value must be set together");
        }
        if (tag.isEmpty() && labelKey.isEmpty()) {
            throw new IllegalArgumentException("provider=gce requires tag_value or label_key");
        }
    }

    @Override
    public List<String> find(Map<String, String> environment) throws IOException, InterruptedException {
        String token;
        String projectId;
        try (var client = CloudClient.forMetadata()) {
            var tokenRequest = metadata(environment, "instance/service-accounts/default/token");
            token = client.send(tokenRequest, json("access_token"))
                    .path("access_token")
                    .asString("");
            var projectRequest = metadata(environment, "project/project-id");
            projectId = project.isPresent() ? project.get() : client.send(projectRequest, CloudClient::text);
        }
        String endpoint = variable(environment, "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE")
                .orElse("https://compute.googleapis.com/compute/v1/");
        URI zones = URI.create(endpoint + "projects/" + PercentEncoding.path(projectId) + "/zones");
        try (var client = CloudClient.forApi(zones, environment, List.of(token))) {
            return findInZones(new Api(client, zones, token));
        }
    }

    private static HttpRequest.Builder metadata(Map<String, String> environment, String path) {
        String host = variable(environment, "GCE_METADATA_HOST").orElse("169.254.169.254");
        return HttpRequest.newBuilder(URI.create("http://" + host + "/computeMetadata/v1/" + path))
                .header("Metadata-Flavor", "Google");
    }

    private List<String> findInZones(Api api) throws IOException, InterruptedException {
        List<String> zones = api.list(
                "?fields=nextPageToken,items(name)" + parameter("filter", zonePattern.map("name eq "::concat)),
                zone -> string(zone.path("name")));
        ExecutorService executor = Executors.newFixedThreadPool(
                MAX_CONCURRENT_REQUESTS, Thread.ofVirtual().factory());
        try {
            List<Future<List<String>>> results = new ArrayList<>();
            for (String zone : zones) {
                String target = "/%s/instances?fields=nextPageToken,items(tags,labels,networkInterfaces/networkIP)"
                        .formatted(PercentEncoding.path(zone));
                results.add(executor.submit(() -> api.list(target, this::addressIfSelected)));
            }
            List<String> addresses = new ArrayList<>();
            for (Future<List<String>> result : results) {
                addresses.addAll(result.get());
            }
            return addresses;
        } catch (ExecutionException e) {
            throw LookupErrors.unwrap(e);
        } finally {
            executor.shutdownNow();
        }
    }

    private Optional<String> addressIfSelected(JsonNode instance) {
        boolean hasTag = tag.isEmpty()
                || instance.at("/tags/items")
                        .valueStream()
                        .anyMatch(item -> string(item).equals(tag));
        Optional<String> label =
                labelKey.flatMap(key -> string(instance.path("labels").path(key)));
        return hasTag && label.equals(labelValue)
                ? string(instance.at("/networkInterfaces/0/networkIP"))
                : Optional.empty();
    }

    private static Optional<String> string(JsonNode node) {
        return Optional.ofNullable(node.stringValue(null)).filter(text -> !text.isEmpty());
    }

    private static String parameter(String name, Optional<String> value) {
        return value.map(text -> "&" + name + "=" + PercentEncoding.query(text)).orElse("");
    }

    private record Api(CloudClient client, URI zones, String token) {
        /** Maps the items of all pages. The target is a suffix of {@code zones} with a query. */
        List<String> list(String target, Function<JsonNode, Optional<String>> mapper)
                throws IOException, InterruptedException {
            List<String> values = new ArrayList<>();
            CloudClient.readAllPages(pageToken -> {
                URI uri = URI.create(zones + target + parameter("pageToken", pageToken));
                var request = HttpRequest.newBuilder(uri).header("Authorization", "Bearer " + token);
                JsonNode page = client.send(request, json());
                page.path("items").forEach(item -> mapper.apply(item).ifPresent(values::add));
                return string(page.path("nextPageToken"));
            });
            return values;
        }
    }
}
