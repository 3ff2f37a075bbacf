package registry.agent.autojoin;

import static registry.agent.autojoin.CloudClient.json;
import static registry.agent.autojoin.CloudClient.variable;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import registry.common.net.PercentEncoding;
import tools.jackson.databind.JsonNode;

/**
 * The running EC2 instances with a tag, from {@code DescribeInstances}. The credentials come from the entry, the
 * environment or the instance role, in that order. They are not cached, so each lookup uses the role's current ones.
 */
final class AwsSource implements AddressSource {
    private static final String QUERY =
            "Action=DescribeInstances&Version=2016-11-15&MaxResults=1000&Filter.1.Name=%s&Filter.1.Value.1=%s"
                    + "&Filter.2.Name=instance-state-name&Filter.2.Value.1=running";

    /**
     * The domains other than amazonaws.com, by the prefix of a region's name. The AWS SDKs list them in
     * partitions.json.
     */
    private static final Map<String, String> PARTITION_DOMAINS = Map.of(
            "cn", "amazonaws.com.cn",
            "eusc-de", "amazonaws.eu",
            "eu-isoe", "cloud.adc-e.uk",
            "us-iso", "c2s.ic.gov",
            "us-isob", "sc2s.sgov.gov",
            "us-isof", "csp.hci.ic.gov");

    private final Optional<String> configuredRegion;
    private final Optional<URI> configuredEndpoint;
    private final Optional<AwsCredentials> configuredCredentials;
    private final String query;
    private final String addressElement;

    AwsSource(ProviderKeys keys) {
        String service = keys.take("service").orElse("ec2");
        if (!service.equals("ec2")) {
            throw invalid("service", service, "ec2");
        }
        configuredRegion = keys.take("region");
        if (configuredRegion.isPresent() && !configuredRegion.get().matches("[a-z0-9-]+")) {
            throw invalid("region", configuredRegion.get(), "a name such as eu-west-1");
        }
        String tagKey =
                keys.take("tag_key").orElseThrow(() -> new IllegalArgumentException("provider=aws requires tag_key"));
        query = QUERY.formatted(
                PercentEncoding.query("tag:" + tagKey),
                PercentEncoding.query(keys.take("tag_value").orElse("")));
        String type = keys.take("addr_type").orElse("private_v4");
        addressElement = switch (type) {
            case "private_v4" -> "privateIpAddress";
            case "public_v4" -> "ipAddress";
            case "public_v6" -> "networkInterfaceSet/item/ipv6AddressesSet/item/ipv6Address";
            default -> throw invalid("addr_type", type, "private_v4, public_v4 or public_v6");
        };
        configuredEndpoint = keys.takeSecret("endpoint").map(AwsSource::parseEndpoint);
        configuredCredentials = AwsCredentials.of(
                keys.takeSecret("access_key_id"),
                keys.takeSecret("secret_access_key"),
                keys.takeSecret("session_token"));
    }

    private static IllegalArgumentException invalid(String key, String value, String expected) {
        return new IllegalArgumentException(
                "found %s %s, expected %s".formatted(key, ProviderKeys.quote(value), expected));
    }

    private static URI parseEndpoint(String text) {
        String url = text.contains("://") ? text : "https://" + text;
        if (!url.matches("https?://[A-Za-z0-9.:\\[\\]-]+(/[\\w./-]*)?")) {
            throw invalid("endpoint", text, "an HTTP or HTTPS URL without a user or a query");
        }
        return URI.create(url.endsWith("/") ? url : url + "/");
    }

    static URI defaultEndpoint(String region) {
        String domain = PARTITION_DOMAINS.getOrDefault(region.replaceFirst("-\\w+-\\d+$", ""), "amazonaws.com");
        return URI.create("https://ec2.%s.%s/".formatted(region, domain));
    }

    @Override
    public List<String> find(Map<String, String> environment) throws IOException, InterruptedException {
        String region = configuredRegion.isPresent() ? configuredRegion.get() : instanceRegion(environment);
        AwsCredentials credentials = credentials(environment);
        URI endpoint = configuredEndpoint.orElseGet(() -> defaultEndpoint(region));
        List<String> addresses = new ArrayList<>();
        try (var client = CloudClient.forApi(endpoint, environment, credentials.secrets())) {
            CloudClient.readAllPages(token -> {
                String form = token.map(next -> query + "&NextToken=" + PercentEncoding.query(next))
                        .orElse(query);
                Ec2Page page = client.send(
                        credentials.signedPost(endpoint, region, form), body -> Ec2Page.parse(body, addressElement));
                addresses.addAll(page.addresses);
                return page.nextToken;
            });
        }
        return addresses;
    }

    private static String instanceRegion(Map<String, String> environment) throws IOException, InterruptedException {
        try (var client = CloudClient.forMetadata()) {
            var request = Imds.open(client, environment).get("dynamic/instance-identity/document");
            return client.send(request, json("region")).path("region").asString("");
        } catch (IOException e) {
            throw new IOException("no region in the entry or the instance metadata: " + e.getMessage(), e);
        }
    }

    private AwsCredentials credentials(Map<String, String> environment) throws IOException, InterruptedException {
        Optional<AwsCredentials> given = configuredCredentials.or(() -> AwsCredentials.of(
                variable(environment, "AWS_ACCESS_KEY_ID"),
                variable(environment, "AWS_SECRET_ACCESS_KEY"),
                variable(environment, "AWS_SESSION_TOKEN")));
        if (given.isPresent()) {
            return given.get();
        }
        try (var client = CloudClient.forMetadata()) {
            Imds imds = Imds.open(client, environment);
            String roles = "meta-data/iam/security-credentials/";
            String role = client.send(imds.get(roles), CloudClient::text);
            JsonNode keys = client.send(
                    imds.get(roles + PercentEncoding.path(role)), json("AccessKeyId", "SecretAccessKey", "Token"));
            return new AwsCredentials(
                    keys.path("AccessKeyId").asString(""),
                    keys.path("SecretAccessKey").asString(""),
                    Optional.of(keys.path("Token").asString("")));
        } catch (IOException e) {
            throw new IOException(
                    "no credentials in the entry, the environment or the instance metadata: " + e.getMessage(), e);
        }
    }

    /** A session with version 2 of the instance metadata service. */
    private record Imds(URI base, String token) {
        /** The token's response never arrives in a container that is beyond the hop limit. */
        private static final Duration TOKEN_TIMEOUT = Duration.ofSeconds(10);

        static Imds open(CloudClient client, Map<String, String> environment) throws IOException, InterruptedException {
            if (Boolean.parseBoolean(environment.get("AWS_EC2_METADATA_DISABLED"))) {
                throw new IOException("AWS_EC2_METADATA_DISABLED is set");
            }
            String endpoint =
                    variable(environment, "AWS_EC2_METADATA_SERVICE_ENDPOINT").orElse("http://169.254.169.254");
            URI base = URI.create(endpoint).resolve("/latest/");
            var request = HttpRequest.newBuilder(base.resolve("api/token"))
                    .header("X-aws-ec2-metadata-token-ttl-seconds", "60")
                    .timeout(TOKEN_TIMEOUT)
                    .PUT(BodyPublishers.noBody());
            return new Imds(base, client.send(request, CloudClient::text));
        }

        HttpRequest.Builder get(String path) {
            return HttpRequest.newBuilder(base.resolve(path)).header("X-aws-ec2-metadata-token", token);
        }
    }
}
