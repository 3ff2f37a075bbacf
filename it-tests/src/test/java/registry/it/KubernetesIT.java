package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Simulates the StatefulSet in {@code deploy/kubernetes} without Kubernetes.
 *
 * <p>Each pod runs the image's entry point in its own network and mount namespaces. The arguments,
 * environment and user come from the manifest. The root file system is read-only, and all
 * capabilities are dropped. A pod gets a new address every time it starts. A shared hosts file
 * replaces the DNS records of the headless service. Probes come from a separate host, as a
 * kubelet's probes do.
 */
@Tag("soak")
class KubernetesIT {
    private static final Path MANIFESTS = Path.of("../deploy/kubernetes");
    private static final Path ENTRYPOINT = Path.of("../packages/container/docker-entrypoint.sh");

    /**
     * A script that starts a pod's container. Its arguments are the hosts file, the writable
     * directory, the user, the group and the pod's command.
     */
    private static final String START_CONTAINER =
            """
            set -e
            mount --bind "$1" /etc/hosts
            mount --bind "$2" "$2"
            mount -o remount,bind,ro /
            user=$3 group=$4
            shift 4
            exec setpriv --reuid "$user" --regid "$group" --clear-groups --no-new-privs --bounding-set -all sh "$@"
            """;

    private record Pod(String address, Process process) {}

    private record Response(int status, String body) {}

    @TempDir private Path directory;
    private final SortedMap<String, Pod> pods = new TreeMap<>();
    private Network network;
    private String kubelet;
    private JsonNode statefulSet;
    private JsonNode container;
    private List<String> podNames;

    @BeforeEach
    void prepareNode() throws IOException {
        assumeTrue("root".equals(System.getProperty("user.name")), "namespaces require root");
        statefulSet = new YAMLMapper().readTree(MANIFESTS.resolve("statefulset.yaml").toFile());
        container = statefulSet.at("/spec/template/spec/containers/0");
        podNames = new ArrayList<>();
        for (int i = 0; i < statefulSet.at("/spec/replicas").asInt(); i++) {
            podNames.add(statefulSet.at("/metadata/name").asText() + "-" + i);
        }
        network = new Network(1);
        kubelet = network.addresses().getFirst();
        publishAddresses();

        // Copy the entry point and the distribution to a world-readable directory. The pods run as
        // a different user, who may be unable to read the source tree.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Files.copy(ENTRYPOINT, directory.resolve("entrypoint.sh"));
        run("cp", "-a", Launcher.home().toString(), directory.resolve("image").toString());

        // A projected volume presents its files as symbolic links into a hidden directory.
        Path config = directory.resolve("config");
        Path files = Files.createDirectories(config.resolve("..data"));
        Files.copy(MANIFESTS.resolve("server.hcl"), files.resolve("server.hcl"));
        String key = Base64.getEncoder().encodeToString(new byte[32]);
        // ACLs are enabled to verify that the probes need no token.
        Files.writeString(
                files.resolve("secrets.hcl"),
                """
                encrypt = "%s"
                acl {
                  enabled = true
                  default_policy = "deny"
                  tokens { initial_management = "root" dns = "root" }
                }
                """
                        .formatted(key));
        for (String name : List.of("server.hcl", "secrets.hcl")) {
            Files.createSymbolicLink(config.resolve(name), Path.of("..data", name));
        }
    }

    @AfterEach
    void removePods() throws Exception {
        for (Pod pod : pods.values()) {
            pod.process().destroyForcibly().waitFor();
        }
        if (network != null) {
            network.close();
        }
    }

    @Test
    void clusterSurvivesRollingRestartLostQuorumAndFullRestart() throws Exception {
        // Bootstrap. The first pod passes its startup probe. It cannot become ready until other
        // pods start, because there is no leader.
        String first = podNames.getFirst();
        start(first);
        eventually(() -> assertThat(probe(first, "startupProbe").status()).isEqualTo(200));
        assertThat(probe(first, "readinessProbe"))
                .isEqualTo(new Response(503, "No cluster leader"));
        startMissingPods();
        awaitAllReady();
        assertThat(write(first, "bootstrap").body()).isEqualTo("true");

        // Rolling restart. Write a key while each pod is down. The replacement pod must have that
        // key as soon as it reports that it is ready.
        for (String name : podNames.reversed()) {
            delete(name);
            eventually(() -> assertThat(write(pods.firstKey(), name).body()).isEqualTo("true"));
            start(name);
            awaitReady(name);
            assertThat(staleRead(name)).as("data on a pod that is ready").isEqualTo(name);
        }

        // Lose quorum by deleting all pods but one. The remaining pod must fail its readiness
        // probe, pass its liveness probe, and still serve stale reads.
        eventually(() -> assertThat(resolveOwnName(first)).isEqualTo(pods.get(first).address()));
        for (String name : podNames.subList(1, podNames.size())) {
            delete(name);
        }
        eventually(() -> assertThat(probe(first, "readinessProbe").status()).isEqualTo(503));
        assertThat(probe(first, "livenessProbe").status()).isEqualTo(200);
        assertThat(staleRead(first)).isEqualTo(first);
        assertThat(curl(first, port("http"), "/ui/").status()).isEqualTo(200);
        assertThat(resolveOwnName(first)).isEqualTo(pods.get(first).address());

        // Restart the whole cluster. Every pod gets a new address, so all peer addresses that the
        // servers have stored become invalid.
        delete(first);
        startMissingPods();
        awaitAllReady();
        for (String name : podNames) {
            assertThat(staleRead(name)).isEqualTo(first);
        }
        eventually(() ->
                assertThat(curl(first, port("http"), "/v1/status/peers").body().split(","))
                        .hasSameSizeAs(podNames)
                        .allMatch(peer ->
                                pods.values().stream()
                                        .anyMatch(pod -> peer.contains(pod.address() + ":"))));
    }

    private void startMissingPods() throws IOException {
        for (String name : podNames) {
            if (!pods.containsKey(name)) {
                start(name);
            }
        }
    }

    private void start(String name) throws IOException {
        String address = network.addHost();
        JsonNode security = statefulSet.at("/spec/template/spec/securityContext");
        Path volumes = directory.resolve(name);
        for (String volume : List.of("data", "tmp")) {
            // The kubelet makes volumes writable by the pod's fsGroup.
            Path mount = Files.createDirectories(volumes.resolve(volume));
            Files.setAttribute(mount, "unix:gid", security.get("fsGroup").asInt());
            Files.setPosixFilePermissions(mount, PosixFilePermissions.fromString("rwxrwxr-x"));
        }

        Map<String, String> fields = Map.of("metadata.name", name, "status.podIP", address);
        Map<String, String> environment = new HashMap<>();
        for (JsonNode variable : container.get("env")) {
            environment.put(
                    variable.get("name").asText(),
                    fields.get(variable.at("/valueFrom/fieldRef/fieldPath").asText()));
        }
        var command = new ArrayList<>(network.commandPrefix(address));
        command.addAll(List.of("unshare", "--mount", "sh", "-c", START_CONTAINER, "pod"));
        command.add(directory.resolve("hosts").toString());
        command.add(volumes.toString());
        command.add(security.get("runAsUser").asText());
        command.add(security.get("runAsGroup").asText());
        command.add(directory.resolve("entrypoint.sh").toString());
        container.get("args").forEach(argument -> command.add(expand(argument, environment)));

        environment.put("PATH", directory.resolve("image/bin") + ":" + System.getenv("PATH"));
        environment.put("CONSUL_DATA_DIR", volumes.resolve("data").toString());
        environment.put("CONSUL_CONFIG_DIR", directory.resolve("config").toString());
        environment.put("TMPDIR", volumes.resolve("tmp").toString());
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.redirectOutput(ProcessBuilder.Redirect.appendTo(log(name).toFile()));
        Launcher.removeConsulVariables(builder);
        builder.environment().putAll(environment);
        pods.put(name, new Pod(address, builder.start()));
        publishAddresses();
    }

    private static String expand(JsonNode argument, Map<String, String> environment) {
        String text = argument.asText();
        for (Map.Entry<String, String> variable : environment.entrySet()) {
            text = text.replace("$(" + variable.getKey() + ")", variable.getValue());
        }
        return text;
    }

    private void delete(String name) throws Exception {
        Process process = pods.get(name).process();
        process.destroy();
        assertThat(process.waitFor(WAIT_TIMEOUT)).as("%s exits on SIGTERM", name).isTrue();
        assertThat(process.exitValue()).isZero();
        // After Kubernetes deletes a pod, packets to its address are dropped instead of refused.
        // Simulate this by taking the pod's network interface down.
        var removeAddress = new ArrayList<>(network.commandPrefix(pods.remove(name).address()));
        removeAddress.addAll(List.of("ip", "link", "set", "eth0", "down"));
        run(removeAddress.toArray(String[]::new));
        publishAddresses();
    }

    /** Rewrites the hosts file in place, so that the bind mounts of running pods see the change. */
    private void publishAddresses() throws IOException {
        String service = statefulSet.at("/spec/serviceName").asText();
        Files.writeString(
                directory.resolve("hosts"),
                pods.entrySet().stream()
                        .map(pod ->
                                "%s %s.%s\n"
                                        .formatted(pod.getValue().address(), pod.getKey(), service))
                        .collect(Collectors.joining("", "127.0.0.1 localhost\n", "")));
    }

    private void awaitAllReady() {
        podNames.forEach(this::awaitReady);
    }

    private void awaitReady(String name) {
        eventually(() ->
                assertThat(probe(name, "readinessProbe").status())
                        .as("readiness of %s:%n%s", name, Files.readString(log(name)))
                        .isEqualTo(200));
    }

    private static void eventually(ThrowingRunnable assertion) {
        await().pollInterval(Duration.ofMillis(200)).untilAsserted(assertion);
    }

    private Path log(String name) {
        return directory.resolve(name + ".log");
    }

    private Response probe(String pod, String probe) {
        JsonNode httpGet = container.get(probe).get("httpGet");
        return curl(pod, port(httpGet.get("port").asText()), httpGet.get("path").asText());
    }

    private Response write(String pod, String value) {
        return curl(pod, port("http"), "/v1/kv/key?token=root", "-X", "PUT", "-d", value);
    }

    private String staleRead(String pod) {
        return curl(pod, port("http"), "/v1/kv/key?raw&stale&token=root").body();
    }

    private String resolveOwnName(String pod) {
        String server = "@" + pods.get(pod).address();
        return onKubelet("dig", "+short", server, "-p" + port("dns-udp"), pod + ".node.consul")
                .strip();
    }

    private int port(String name) {
        return container
                .get("ports")
                .valueStream()
                .filter(port -> port.get("name").asText().equals(name))
                .findFirst()
                .orElseThrow()
                .get("containerPort")
                .asInt();
    }

    /** Sends a request from the kubelet's host. The status is 0 if there is no response. */
    private Response curl(String pod, int port, String path, String... options) {
        var command = new ArrayList<>(List.of("curl", "-s", "-m", "20", "-w", "%{http_code}"));
        command.addAll(List.of(options));
        command.add("http://" + pods.get(pod).address() + ":" + port + path);
        String output = onKubelet(command.toArray(String[]::new));
        int bodyLength = output.length() - 3;
        return new Response(
                Integer.parseInt(output.substring(bodyLength)),
                output.substring(0, bodyLength).strip());
    }

    private String onKubelet(String... command) {
        var inNamespace = new ArrayList<>(network.commandPrefix(kubelet));
        inNamespace.addAll(List.of(command));
        return Launcher.run(inNamespace, Map.of(), "").out();
    }

    private static void run(String... command) {
        Launcher.Result result = Launcher.run(List.of(command), Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
