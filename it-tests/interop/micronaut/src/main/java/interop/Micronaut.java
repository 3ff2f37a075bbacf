package interop;

import io.micronaut.context.ApplicationContext;
import io.micronaut.discovery.ServiceInstance;
import io.micronaut.discovery.consul.client.v1.ConsulClient;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Map;
import reactor.core.publisher.Flux;

/**
 * Tests Micronaut's service discovery across datacenters. Initially, the service has one instance,
 * which is in the remote datacenter and has port 2. The test registers a local instance with port 1
 * and expects the client to switch to it. The test then deregisters the local instance and expects
 * the client to switch back.
 *
 * <p>The only argument is the HTTP port of the local agent.
 */
final class Micronaut {
    private Micronaut() {}

    public static void main(String[] args) throws Exception {
        String agent = "127.0.0.1:" + args[0];
        Map<String, Object> settings =
                Map.of(
                        "consul.client.default-zone",
                        agent,
                        "consul.client.registration.enabled",
                        false,
                        "consul.client.discovery.passing",
                        true,
                        "consul.client.discovery.datacenters.web",
                        "any");
        try (var context = ApplicationContext.run(settings)) {
            var client = context.getBean(ConsulClient.class);
            await(client, 2);
            put(agent, "register", "{\"Name\": \"web\", \"Port\": 1, \"Address\": \"127.0.0.1\"}");
            await(client, 1);
            put(agent, "deregister/web", "");
            await(client, 2);
        }
        System.exit(0);
    }

    private static void put(String agent, String path, String body) throws Exception {
        var uri = URI.create("http://" + agent + "/v1/agent/service/" + path);
        var request = HttpRequest.newBuilder(uri).PUT(BodyPublishers.ofString(body)).build();
        HttpClient.newHttpClient().send(request, BodyHandlers.discarding());
    }

    private static void await(ConsulClient client, int port) throws InterruptedException {
        long deadline = System.nanoTime() + 20_000_000_000L;
        List<Integer> ports = List.of();
        while (!ports.equals(List.of(port))) {
            if (System.nanoTime() > deadline) {
                System.out.println("timed out: discovered ports " + ports + ", expected " + port);
                System.exit(1);
            }
            Thread.sleep(50);
            ports =
                    Flux.from(client.getInstances("web")).blockFirst().stream()
                            .map(ServiceInstance::getPort)
                            .toList();
        }
    }
}
