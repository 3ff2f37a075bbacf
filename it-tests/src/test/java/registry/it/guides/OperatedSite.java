package registry.it.guides;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.eventually;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import registry.api.json.Json;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/**
 * A production site as the guides describe it: three servers and two application hosts from {@code registry setup
 * -acl}, with mTLS, snapshot uploads, and a notification watch on the first server. One host defines the service
 * {@code web} in a file, and the other registers it through the API.
 *
 * <p>The agents read only their own {@code /etc/consul.d}. Flags supply what a real host gets from its host name and
 * its own file system, and shorten the snapshot interval.
 */
final class OperatedSite implements AutoCloseable {
    static final String TLS = "tls.md";

    /** Matches a permission in either of the notations {@code acl:write} and {@code acl = "write"}. */
    private static final Pattern PERMISSION = Pattern.compile("`(\\w+)(?::| = \")(read|write)");

    final Cluster cluster;
    final GuideOperator operator;

    /** The host whose directory {@code new} contains the current certificate authority. */
    final Node caHost;

    /** The first line of each notification. */
    final List<String> messages = new CopyOnWriteArrayList<>();

    String gossipKey;
    JsonNode webToken;

    private final GuideSite site = new GuideSite(Cluster.of(3).later(1).clients(3));
    private final Path bucket;
    private final HttpServer webhook;
    private final Map<Node, String> names = new HashMap<>();
    private final Map<Node, WebApplication> applications = new HashMap<>();
    private final List<String> batches = new ArrayList<>();
    private final List<String> shellTokenIds = new ArrayList<>();

    /**
     * Prepares the hosts.
     *
     * @param bucket the directory to which the snapshots are uploaded
     */
    OperatedSite(Path bucket) throws IOException {
        this.bucket = bucket;
        cluster = site.cluster;
        operator = site.operator;
        caHost = cluster.node("s3");
        webhook = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        webhook.createContext("/", exchange -> {
            JsonNode body = Json.tree(exchange.getRequestBody().readAllBytes());
            messages.add(body.path("text").asString().lines().findFirst().orElse(""));
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        webhook.start();
    }

    void install() throws Exception {
        List<Node> servers = cluster.servers().subList(0, 3);
        List<Node> all = new ArrayList<>(servers);
        for (Node server : servers) {
            installUnit(server, server.name());
        }
        for (Node client : cluster.clients().subList(0, 2)) {
            installUnit(client, client.name().replace("c", "web-"));
            applications.put(client, new WebApplication());
            all.add(client);
        }
        operator.useToken("");
        createCa();
        String join = servers.stream().map(Node::address).collect(Collectors.joining(","));
        for (Node node : all) {
            String role = node.isServer() ? "-server" : "-client";
            String setup = "registry setup %s -acl -join=%s -bind=%s -config-dir=/etc/consul.d"
                    .formatted(role, join, node.address());
            if (gossipKey == null) {
                gossipKey = find(operator.sh(node, setup), "(?m)^ +(\\S{43}=)$");
            } else {
                operator.sh(node, "echo " + gossipKey + " | " + setup + " -encrypt=-");
            }
            installCa(node, "new/consul-agent-ca.pem");
            installCertificate(node, "registry tls cert create " + role);
            configureTlsAndUploads(node);
        }
        site.start(all.toArray(Node[]::new));

        webToken = caHost.putJson("/v1/acl/token", "{\"ServiceIdentities\": [{\"ServiceName\": \"web\"}]}");
        defineWebInFile();
        operator.sh(webHosts().getFirst(), "systemctl reload registry");
        registerWebThroughApi();
        configureNotifications(servers.getFirst());
    }

    /** Makes {@code systemctl} start the node with its configuration directory. */
    void installUnit(Node node, String name) throws IOException {
        names.put(node, name);
        node.agent().reconfigure("node_name", name);
        String snapshots =
                "-hcl='snapshot_agent { snapshot { interval = \"2s\" } local_storage { path = \"/var/lib/registry-snapshots\" } }'";
        String flags = "-config-dir=/etc/consul.d -data-dir=/var/lib/registry -node=%s -client=%s %s"
                .formatted(name, node.address(), node.isServer() ? snapshots : "");
        String unit = """
                #!/bin/sh
                cd %s
                exec %s agent %s
                """.formatted(node.agent().directory(), Launcher.registry(), operator.localize(node, flags));
        node.agent().command(writeScript(node, "unit", unit));
    }

    /** Installs a script in the node's {@code /usr/local/bin}. */
    static Path writeScript(Node node, String name, String text) throws IOException {
        Path file = node.agent().directory().resolve("usr/local/bin").resolve(name);
        Files.writeString(file, text);
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
    }

    private void configureTlsAndUploads(Node node) throws Exception {
        var tls = operator.follow(TLS, "Enable mTLS between agents");
        String settings = tls.block("cert_file") + tls.block("verify_outgoing");
        if (node.isServer()) {
            configure(node, "tls.hcl", settings + tls.block("verify_incoming_rpc"));
            operator.fillIn("aws s3 cp", "cp");
            operator.fillIn("s3://backups/", bucket);
            configure(
                    node,
                    "uploads.hcl",
                    operator.follow(GuideSite.BACKUP_GUIDE, "Schedule snapshots")
                            .block("command"));
        } else {
            configure(node, "tls.hcl", settings.replace("-server-", "-client-"));
        }
    }

    private void configureNotifications(Node node) throws Exception {
        String guide = "notifications.md";
        useTokenFor("acl-tokens.md", "To create, change or delete", node);
        String token = operator.follow(guide, "Create an ACL token").run(node, "token create");
        operator.fillIn(
                "https://hooks.slack.com/services/T000/B000/SECRET",
                "http://127.0.0.1:" + webhook.getAddress().getPort());
        String watch = operator.follow(guide, "Send notifications to Slack").block("watches");
        configure(node, "notifications.hcl", watch.replace("SECRET_ID", token.strip()));
        operator.sh(node, "systemctl reload registry");
        eventually().until(() -> !messages.isEmpty());
    }

    void defineWebInFile() throws IOException {
        Node host = webHosts().getFirst();
        configure(host, "web.json", "{\"service\": " + definition(host) + "}");
    }

    void registerWebThroughApi() throws Exception {
        Node host = webHosts().getLast();
        var response = host.sendAs(
                webToken.path("SecretID").asString(), "PUT", "/v1/agent/service/register", definition(host));
        assertThat(response.status()).as(response.text()).isEqualTo(200);
    }

    private String definition(Node host) {
        return """
        {"name": "web", "token": "%s", "check": {"http": "http://%s/", "interval": "1s"}}
        """.formatted(
                        webToken.path("SecretID").asString(), application(host).address());
    }

    void createCa() throws Exception {
        operator.sh(caHost, "mkdir new; cd new; registry tls ca create");
    }

    /** Installs a file in the directory of {@link #caHost} as the node's {@code ca_file}. */
    void installCa(Node node, String file) throws IOException {
        Files.copy(caHost.agent().directory().resolve(file), configFile(node, "consul-agent-ca.pem"), REPLACE_EXISTING);
    }

    /** Runs a command that creates a certificate, and installs the result on the node. */
    void installCertificate(Node node, String command) throws Exception {
        String created = find(operator.sh(caHost, "cd new\n" + command), "Saved (\\S+)-key.pem");
        String installed = node.isServer() ? "dc1-server-consul-0" : "dc1-client-consul-0";
        for (String suffix : List.of(".pem", "-key.pem")) {
            Files.copy(
                    caHost.agent().directory().resolve("new").resolve(created + suffix),
                    configFile(node, installed + suffix),
                    REPLACE_EXISTING);
        }
    }

    static Path configFile(Node node, String name) {
        return node.agent().directory().resolve("etc/consul.d").resolve(name);
    }

    /** Paths stay relative to the host's root, so that the file can be copied to another host. */
    private void configure(Node node, String name, String text) throws IOException {
        Files.writeString(
                configFile(node, name),
                operator.localize(node, text).replace(node.agent().directory() + "/", ""));
    }

    /** Replaces text in the file that {@code registry setup} wrote. */
    static void editSetup(Node node, String from, String to) throws IOException {
        Path file = configFile(node, "00-setup.hcl");
        assertThat(file).content().contains(from);
        Files.writeString(file, Files.readString(file).replace(from, to));
    }

    void restart(Node node) throws Exception {
        operator.sh(node, "systemctl restart registry");
        node.agent().awaitReady();
    }

    void useTokenFor(String guide, String task, Node node) throws Exception {
        useTokenFor(guide, task, names.get(node));
    }

    /**
     * Gives the shell a token with the permissions that one line of a guide's introduction names. Write permissions
     * cover only the given node and the service {@code web}.
     *
     * @param task text that identifies the line
     */
    void useTokenFor(String guide, String task, String nodeName) throws Exception {
        List<String> lines = GuideOperator.read(guide)
                .lines()
                .takeWhile(line -> !line.startsWith("## "))
                .filter(line -> line.contains(task) && PERMISSION.matcher(line).find())
                .toList();
        assertThat(lines).as("permissions for \"%s\" in %s", task, guide).hasSize(1);
        String rules = PERMISSION
                .matcher(lines.getFirst())
                .results()
                .map(each -> rule(each.group(1), each.group(2), nodeName))
                .collect(Collectors.joining("\n"));
        operator.useToken(createToken(rules));
    }

    private static String rule(String resource, String level, String nodeName) {
        String policy = " { policy = \"" + level + "\" }";
        return switch (resource) {
            case "acl", "keyring", "operator" -> resource + " = \"" + level + "\"";
            case "key" -> "key_prefix \"registry-haproxy/\"" + policy;
            default ->
                level.equals("read")
                        ? resource + "_prefix \"\"" + policy
                        : "%s \"%s\"%s".formatted(resource, resource.equals("service") ? "web" : nodeName, policy);
        };
    }

    /** Returns the secret of a new token, which {@link #verifyAfter} deletes. */
    String createToken(String rules) throws Exception {
        Node agent = webHosts().getFirst();
        String name = UUID.randomUUID().toString();
        agent.put("/v1/acl/policy", Json.write(Map.of("Name", name, "Rules", rules)));
        JsonNode token = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"" + name + "\"}]}");
        shellTokenIds.add(token.path("AccessorID").asString());
        return token.path("SecretID").asString();
    }

    /**
     * Asserts that the data is intact on every node, health changes reach the catalog, uploads continue, the status is
     * healthy, and nobody has been alerted.
     */
    void verifyAfter(String step) throws Exception {
        System.out.println("verifying the site after: " + step);
        // Nothing may depend on the token of the operator who performed the step.
        for (String id : shellTokenIds) {
            assertThat(caHost.send("DELETE", "/v1/acl/token/" + id, "").status())
                    .isEqualTo(200);
        }
        shellTokenIds.clear();
        List<Node> hosts = webHosts();
        hosts.forEach(host -> awaitPassing(host, true));
        Node host = hosts.get(batches.size() % hosts.size());
        batches.add(step.replace(' ', '-'));
        GuideSite.write(host, batches.getLast());
        nodes().forEach(node -> GuideSite.assertBatches(node, batches.toArray(String[]::new)));
        // The failure of the last instance is an outage, which the test causes separately.
        if (hosts.size() > 1) {
            assertHealthReachesCatalog(host);
        }
        uploadsContinue();
        GuideSite.awaitVoters(host, 3);
        GuideSite.awaitSummary(host, "\"Problems\":[]");
        useTokenFor("servers.md", "registry status", host);
        assertThat(operator.sh(host, "registry status")).contains("Cluster is healthy");
        assertThat(alerts()).isEmpty();
    }

    void assertHealthReachesCatalog(Node host) {
        awaitPassing(host, true);
        for (boolean isHealthy : List.of(false, true)) {
            application(host).isHealthy = isHealthy;
            awaitPassing(host, isHealthy);
        }
    }

    void awaitPassing(Node host, boolean isPassing) {
        eventually()
                .untilAsserted(() -> assertThat(cluster.node("s2")
                                .getJson("/v1/health/service/web?passing")
                                .valueStream()
                                .map(each -> each.at("/Node/Node").asString())
                                .anyMatch(names.get(host)::equals))
                        .as("web passes on %s", names.get(host))
                        .isEqualTo(isPassing));
    }

    /** Waits for two uploads, because one may have started earlier. */
    void uploadsContinue() throws IOException {
        long before = uploads();
        eventually().untilAsserted(() -> assertThat(uploads()).as("uploads").isGreaterThanOrEqualTo(before + 2));
    }

    private long uploads() throws IOException {
        try (var files = Files.list(bucket)) {
            return files.count();
        }
    }

    void awaitRemoved(Node node) {
        assertThat(node.agent().awaitExit(WAIT_TIMEOUT)).isZero();
        eventually()
                .untilAsserted(
                        () -> assertThat(caHost.getJson("/v1/catalog/nodes").findValuesAsString("Node"))
                                .doesNotContain(names.get(node)));
    }

    /** Returns the messages about a change, as opposed to the first message of a watch. */
    List<String> alerts() {
        return messages.stream().filter(text -> text.startsWith("[")).toList();
    }

    WebApplication application(Node host) {
        return applications.get(host);
    }

    /** Returns the running nodes, sorted by name. */
    List<Node> nodes() {
        return names.keySet().stream()
                .filter(node -> node.agent().isAlive())
                .sorted(Comparator.comparing(names::get))
                .toList();
    }

    List<Node> servers() {
        return nodes().stream().filter(Node::isServer).toList();
    }

    List<Node> webHosts() {
        return nodes().stream().filter(applications::containsKey).toList();
    }

    /** Returns the first group of the pattern's first match. */
    static String find(String output, String regex) {
        Matcher matcher = Pattern.compile(regex).matcher(output);
        assertThat(matcher.find()).as("%s in:%n%s", regex, output).isTrue();
        return matcher.group(1);
    }

    @Override
    public void close() throws IOException {
        webhook.stop(0);
        applications.values().forEach(WebApplication::close);
        site.close();
    }
}
