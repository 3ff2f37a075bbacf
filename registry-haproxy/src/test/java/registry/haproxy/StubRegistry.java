package registry.haproxy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import registry.api.ServiceEntry;
import registry.api.duration.GoDuration;
import registry.api.json.Json;

/**
 * A fake agent that supports blocking queries on {@code /v1/health/service} and {@code /v1/catalog/services}. It uses
 * the same port after a restart. All datacenters have the same instances, except those of a service named
 * {@code SERVICE@DATACENTER}.
 */
public final class StubRegistry implements AutoCloseable {
    private final Map<String, Map<String, String>> services = new HashMap<>();
    private final Map<String, List<String>> tags = new HashMap<>();
    private int port;
    private HttpServer server;
    private long index = 10;
    private int requests;

    StubRegistry() throws IOException {
        start();
    }

    synchronized void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0);
        port = server.getAddress().getPort();
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/v1/", this::handle);
        server.start();
    }

    /** Stops the server and aborts all blocking queries. */
    void stop() {
        HttpServer stopped;
        synchronized (this) {
            stopped = server;
            server = null;
            notifyAll();
        }
        if (stopped != null) {
            stopped.stop(0);
        }
    }

    URI uri() {
        return URI.create("http://127.0.0.1:" + port);
    }

    synchronized int requests() {
        return requests;
    }

    /** Registers a passing instance. The ID and address are not validated, so a test can pass malicious values. */
    synchronized void put(String service, String id, String address, long port) {
        putRaw(service, id, """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":%s,"Service":"%s","Address":%s,"Port":%d,"Weights":{"Passing":1,"Warning":1}},
                 "Checks":[{"CheckID":"serfHealth","Status":"passing"}]}
                """.formatted(json(id), service, json(address), port));
    }

    /**
     * Registers a passing instance on the loopback address.
     *
     * @param fields additional JSON fields of the service, such as {@code "Tags":["canary"]}
     */
    synchronized void putWith(String service, String id, int port, String fields) {
        putRaw(service, id, """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"%s","Service":"%s","Port":%d,%s},
                 "Checks":[{"CheckID":"serfHealth","Status":"passing"}]}
                """.formatted(id, service, port, fields));
    }

    /** Registers an instance on the loopback address with one check in the given status. */
    synchronized void putWithCheck(String service, String id, int port, String check, String status) {
        putRaw(service, id, """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"%s","Service":"%s","Port":%d},
                 "Checks":[{"CheckID":"%s","Status":"%s"}]}
                """.formatted(id, service, port, check, status));
    }

    /** Adds the service to the catalog's service list with the given tag. */
    synchronized void tag(String service, String tag) {
        tags.computeIfAbsent(service, _ -> new ArrayList<>()).add(tag);
        changed();
    }

    synchronized void putRaw(String service, String id, String entry) {
        services.computeIfAbsent(service, s -> new LinkedHashMap<>()).put(id, entry);
        changed();
    }

    /** Runs changes so that a query sees all of them or none. */
    synchronized void atomically(Runnable changes) {
        changes.run();
    }

    synchronized void remove(String service, String id) {
        services.getOrDefault(service, new HashMap<>()).remove(id);
        changed();
    }

    /**
     * Resets the index that is reported in {@code X-Consul-Index} to a low value, as if the cluster had been rebuilt.
     */
    synchronized void resetIndex() {
        index = 2;
        notifyAll();
    }

    /** Makes the blocking queries return. */
    synchronized void wakeQueries() {
        changed();
    }

    /** Returns the instances of all services. */
    synchronized List<ServiceEntry> entries() {
        return services.values().stream()
                .flatMap(instances -> instances.values().stream())
                .map(entry -> Json.read(entry.getBytes(StandardCharsets.UTF_8), ServiceEntry.class))
                .toList();
    }

    /** Returns a health response. An instance without a {@code Tags} field has every tag. */
    private byte[] health(String service, List<String> requiredTags) {
        return services.getOrDefault(service, Map.of()).values().stream()
                .filter(entry ->
                        !entry.contains("\"Tags\"") || requiredTags.stream().allMatch(tag -> entry.contains(json(tag))))
                .collect(Collectors.joining(",", "[", "]"))
                .getBytes(StandardCharsets.UTF_8);
    }

    private void changed() {
        index++;
        notifyAll();
    }

    @SuppressWarnings("ReferenceEquality")
    private void handle(HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        Map<String, String> query = new HashMap<>();
        List<String> requiredTags = new ArrayList<>();
        String queryString = exchange.getRequestURI().getQuery();
        for (String part : queryString == null ? new String[0] : queryString.split("&")) {
            String[] pair = part.split("=", 2);
            query.put(pair[0], pair.length == 2 ? pair[1] : "");
            if (pair[0].equals("tag")) {
                requiredTags.add(pair[1]);
            }
        }
        String service = path.replaceFirst(".*/", "");
        if (service.equals("authorize")) {
            // An agent responds with 401 if ACLs are disabled.
            exchange.sendResponseHeaders(401, -1);
            exchange.close();
            return;
        }
        byte[] body;
        long responseIndex;
        synchronized (this) {
            requests++;
            String remote = service + "@" + query.get("dc");
            service = services.containsKey(remote) ? remote : service;
            long minIndex = Long.parseLong(query.getOrDefault("index", "0"));
            long deadline = System.nanoTime()
                    + GoDuration.parse(query.getOrDefault("wait", "5m")).toNanos();
            HttpServer initialServer = server;
            while (minIndex > 0 && index <= minIndex && server == initialServer && System.nanoTime() < deadline) {
                try {
                    wait(Math.max(1, Math.min(1000, (deadline - System.nanoTime()) / 1_000_000)));
                } catch (InterruptedException e) {
                    throw new IOException(e);
                }
            }
            if (server != initialServer) {
                exchange.close();
                return;
            }
            responseIndex = index;
            body = path.equals("/v1/catalog/services") ? Json.write(tags) : health(service, requiredTags);
        }
        exchange.getResponseHeaders().set("X-Consul-Index", Long.toString(responseIndex));
        exchange.sendResponseHeaders(200, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }

    public static String json(String text) {
        return new String(Json.write(text), StandardCharsets.UTF_8);
    }

    @Override
    public void close() {
        stop();
    }
}
