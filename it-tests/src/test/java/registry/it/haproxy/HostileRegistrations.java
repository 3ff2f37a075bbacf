package registry.it.haproxy;

import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import registry.it.fixture.Ports;
import registry.it.fixture.ProcessStats;
import registry.it.haproxy.HaproxyEnvironment.Instance;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.ObjectMapper;

/**
 * Registers malicious instances that try to inject HAProxy configuration or runtime API commands, or to crash
 * {@code registry-haproxy}. An instance with an invalid address or port must be excluded and reported by the
 * {@code status} command. An instance with an unusual ID but a valid address may be served.
 */
record HostileRegistrations(HaproxyEnvironment site, SplittableRandom random) {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String CONFIG_INJECTION =
            "127.0.0.1:80 check\n    server evil 127.0.0.1:81\nlisten pwned\n    bind 127.0.0.1:%d\n#";
    private static final String[] FRAGMENTS = {
        "127.0.0.1",
        "::1",
        "\n",
        "\r",
        ";",
        " ",
        "#",
        "\"",
        "'",
        "\\",
        "$",
        "%",
        "server",
        "disabled",
        "listen pwned",
        "bind :%d",
        "\u0000",
        "\u001b",
        "é",
        "\u2028",
        "[",
        "]",
        ":",
        "80",
        "/",
        "unix@",
        "enabled",
        "backend",
        "default",
        "-",
        "{}",
        "&&",
        "|",
        "\t",
        "."
    };

    /**
     * The result of an attack.
     *
     * @param injections descriptions of the unexpected listeners, proxies, servers and configuration lines. The list
     *     also has an entry if {@code registry-haproxy} has exited.
     * @param unreported the IDs of the invalid instances that the registry accepted but the {@code status} command does
     *     not list
     * @param lostBackends the number of valid backends that HAProxy no longer serves
     */
    record Outcome(
            int rejected,
            int accepted,
            List<String> injections,
            List<String> unreported,
            int lostBackends,
            double firstRequestMillis,
            int failed) {}

    /**
     * Registers malicious instances while HAProxy is under load, and reports their effects.
     *
     * @param rate the load in requests per second
     * @param generated the number of randomly generated instances to register in addition to a fixed set
     */
    Outcome attack(int rate, int generated) {
        int injectedPort = Ports.free();
        Set<Integer> listening = ProcessStats.listeningPorts(site.haproxy().workerPid());
        Set<String> proxies = site.haproxy().proxies();
        List<String> invalidIds = new ArrayList<>();
        int rejected = 0;
        List<Instance> validInstances = site.instances();
        try (var load = new LoadGenerator(site.frontendPort(), rate)) {
            for (Map<String, Object> service : hostileServices(generated, injectedPort)) {
                boolean accepted = put("/v1/agent/service/register", service);
                if (!accepted) {
                    rejected++;
                } else if (!hasValidAddress(service)) {
                    invalidIds.add((String) service.get("ID"));
                }
            }
            rejected += registerDuplicateId(validInstances.getFirst().port());
            ChangeScenarios changes = new ChangeScenarios(site);
            double firstRequestMillis = changes.registerUnderLoad(load);
            load.stop();
            List<String> injections = new ArrayList<>();
            ProcessStats.listeningPorts(site.haproxy().workerPid()).stream()
                    .filter(port -> !listening.contains(port))
                    .forEach(port -> injections.add("unexpected listener on port " + port));
            site.haproxy().proxies().stream()
                    .filter(name -> !proxies.contains(name))
                    .forEach(name -> injections.add("unexpected proxy or server " + name));
            site.haproxyConfig()
                    .lines()
                    .filter(line -> line.contains("pwned") || line.contains("evil"))
                    .forEach(line -> injections.add("unexpected configuration line " + line));
            if (!site.isRegistryHaproxyAlive()) {
                injections.add("registry-haproxy has exited");
            }
            List<String> unreported = unreportedIds(invalidIds);
            int lost = validInstances.size() - site.countServed(validInstances);
            return new Outcome(
                    rejected, invalidIds.size(), injections, unreported, lost, firstRequestMillis, load.failed());
        }
    }

    /**
     * Polls the {@code status} command for up to 60 seconds, and returns the IDs that it still does not list. The
     * command can lag behind HAProxy, because it reads a report that is written only at the end of a reconciliation
     * pass.
     */
    private List<String> unreportedIds(List<String> ids) {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        while (true) {
            String status = site.status().out();
            List<String> unreported = ids.stream()
                    .filter(id -> !status.contains("/" + printable(id)))
                    .toList();
            if (unreported.isEmpty() || System.nanoTime() > deadline) {
                return unreported;
            }
        }
    }

    private List<Map<String, Object>> hostileServices(int generated, int injectedPort) {
        List<Map<String, Object>> services = new ArrayList<>();
        services.add(service("smuggle", CONFIG_INJECTION.formatted(injectedPort), 80));
        services.add(service("socket", "127.0.0.1;shutdown frontend web", 80));
        services.add(service("socket-lines", "127.0.0.1\ndisable frontend web", 80));
        services.add(service("quotes", "127.0.0.1\" '#", 80));
        services.add(service("hash", "127.0.0.1#", 80));
        services.add(service("name", "localhost", 80));
        services.add(service("port-zero", "127.0.0.1", 0));
        services.add(service("port-99999", "127.0.0.1", 99_999));
        services.add(service("port-negative", "127.0.0.1", -1));
        services.add(service("any", "0.0.0.0", 80));
        services.add(service("many", "224.0.0.1", 80));
        // These instances have unusual IDs but valid addresses, so registry-haproxy may add them
        // to HAProxy. Nothing listens on their addresses.
        services.add(service("long-" + "x".repeat(70_000), "127.0.0.77", 81));
        services.add(service("control-\u0001\u0007\u001b[2J", "127.0.0.77", 82));
        services.add(service("ünïcødé-\u2028-\uD83D\uDE00", "127.0.0.77", 83));
        services.add(service("srv1", "127.0.0.77", 84));
        services.add(service("default", "127.0.0.77", 85));
        for (int number = 0; number < generated; number++) {
            var text = new StringBuilder();
            for (int fragmentCount = random.nextInt(2, 6); fragmentCount > 0; fragmentCount--) {
                text.append(FRAGMENTS[random.nextInt(FRAGMENTS.length)].replace("%d", "" + injectedPort));
            }
            int port = random.nextInt(4) == 0 ? random.nextInt(-70_000, 140_000) : 80;
            // Append a question mark, so that the random text can never form a valid address.
            services.add(service("gen-" + number + "-" + text, text + "?", port));
        }
        return services;
    }

    private static Map<String, Object> service(String id, String address, int port) {
        Map<String, Object> service = new LinkedHashMap<>();
        service.put("ID", id);
        service.put("Name", "web");
        service.put("Address", address);
        service.put("Port", port);
        service.put("Tags", List.of(address));
        service.put("Meta", Map.of("note", "bind :1"));
        return service;
    }

    private static boolean hasValidAddress(Map<String, Object> service) {
        return "127.0.0.77".equals(service.get("Address"));
    }

    /**
     * Registers the same service ID on two external nodes through the catalog API, with the port of a valid backend but
     * different addresses. Returns the number of rejected registrations.
     */
    private int registerDuplicateId(int port) {
        int rejected = 0;
        for (int node = 1; node <= 2; node++) {
            String address = "127.0.0.8" + node;
            Map<String, Object> service = Map.of("ID", "twice", "Service", "web", "Address", address, "Port", port);
            Map<String, Object> entry = Map.of("Node", "twice-" + node, "Address", address, "Service", service);
            rejected += put("/v1/catalog/register", entry) ? 0 : 1;
        }
        return rejected;
    }

    private boolean put(String path, Object body) {
        try {
            var response = HaproxyEnvironment.tryPut(site.agent(), path, JSON.writeValueAsString(body));
            if (!response.isOk()) {
                System.err.println(
                        "rejected by the registry: " + response.text().strip());
            }
            return response.isOk();
        } catch (JacksonException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the first 40 characters of an ID, with Java-style escapes as in the output of {@code status}. */
    private static String printable(String id) {
        var text = new StringBuilder();
        for (char c : id.substring(0, Math.min(40, id.length())).toCharArray()) {
            switch (c) {
                case '\n' -> text.append("\\n");
                case '\r' -> text.append("\\r");
                case '\t' -> text.append("\\t");
                case '\\' -> text.append("\\\\");
                default -> text.append(c >= ' ' && c < 127 ? Character.toString(c) : "\\u%04x".formatted((int) c));
            }
        }
        return text.toString();
    }
}
