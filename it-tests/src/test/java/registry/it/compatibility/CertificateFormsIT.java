package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.OpenSsl;
import registry.testsupport.RequiresPrograms;

/** Compares the verdict of {@code validate -from-consul} with two real servers. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("openssl")
final class CertificateFormsIT {
    private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

    /** The TLS setup of a site. By default, it is conventional and enables all verifications. */
    static final class Site {
        String rootSubject = "/CN=Root";
        String issuerExtension = "";
        String subject = "/CN=server.dc1.consul";
        String names = "DNS:server.dc1.consul";
        String usages = "serverAuth,clientAuth";
        String extension = "";
        boolean hasRsaKey;
        String chain = "leaf issuer";
        String trusted = "root";
        boolean usesCaPath;
        final Map<String, Object> settings =
                new HashMap<>(Map.of("verify_incoming", true, "verify_outgoing", true, "verify_server_hostname", true));

        Cluster prepare(Path directory) throws IOException {
            var openSsl = new OpenSsl(directory);
            if (hasRsaKey) {
                openSsl.run("genrsa -out leaf.key 2048");
            }
            openSsl.issue("root", "root", rootSubject, OpenSsl.CA);
            openSsl.issue("issuer", "root", "/CN=Issuer", OpenSsl.CA, issuerExtension);
            String alternativeNames = names.isEmpty() ? "" : "subjectAltName=" + names;
            openSsl.issue("leaf", "issuer", subject, alternativeNames, "extendedKeyUsage=" + usages, extension);
            Path ca = openSsl.concatenate("cas/site/ca.pem", trusted);
            Cluster.Builder cluster = Cluster.of(2)
                    .onLoopback()
                    .with("retry_interval", "1s")
                    .with(usesCaPath ? "ca_path" : "ca_file", (usesCaPath ? directory.resolve("cas") : ca).toString())
                    .with("cert_file", openSsl.concatenate("chain.pem", chain).toString())
                    .with("key_file", directory.resolve("leaf.key").toString());
            settings.forEach(cluster::with);
            return cluster.prepare();
        }
    }

    static Stream<Arguments> forms() {
        return Stream.of(
                works("wildcard", site -> site.names = "DNS:*.dc1.consul"),
                works("underscore, capitals and a domain with a final dot", site -> {
                    site.names = "DNS:server.eu_west.example";
                    site.settings.putAll(Map.of("datacenter", "EU_West", "domain", "example."));
                }),
                works("root first", site -> site.chain = "leaf root issuer"),
                works("repeated issuer", site -> site.chain = "leaf issuer issuer root"),
                works("CA in a subdirectory", site -> site.usesCaPath = true),
                works("intermediate as the only CA, with the same subject", site -> {
                    site.trusted = "issuer";
                    site.subject = "/CN=Issuer";
                }),
                works("name constraints, RSA and no subject", site -> {
                    site.issuerExtension = "nameConstraints=critical,permitted;DNS:consul";
                    site.hasRsaKey = true;
                    site.subject = "/";
                    site.names = "critical,DNS:server.dc1.consul";
                }),
                works("public wildcard with only verify_outgoing", site -> {
                    site.names = "DNS:*.consul.example.org";
                    site.usages = "serverAuth";
                    site.settings.putAll(Map.of("verify_incoming", false, "verify_server_hostname", false));
                }),
                fails("no clientAuth", "TLS client authentication", site -> site.usages = "serverAuth"),
                fails("common name only", "not valid for server.dc1.consul", site -> site.names = ""),
                fails("Netscape type", "Netscape cert type", site -> site.extension = "nsCertType=server"),
                fails("no digitalSignature", "digital signatures", site -> {
                    site.hasRsaKey = true;
                    site.extension = "keyUsage=keyEncipherment,dataEncipherment";
                }),
                fails("CA with an empty subject", "ca.pem: failed to parse", site -> site.rootSubject = "/"),
                fails(
                        "only verify_incoming",
                        "verify_outgoing on",
                        site -> site.settings.putAll(
                                Map.of("verify_outgoing", false, "verify_server_hostname", false))));
    }

    private static Arguments works(String name, Consumer<Site> form) {
        return Arguments.argumentSet(name, form, "PASSED");
    }

    private static Arguments fails(String name, String reason, Consumer<Site> form) {
        return Arguments.argumentSet(name, form, reason);
    }

    @ParameterizedTest
    @MethodSource("forms")
    void checkPassesExactlyIfClusterForms(Consumer<Site> form, String output, @TempDir Path directory)
            throws Exception {
        var site = new Site();
        form.accept(site);
        try (Cluster cluster = site.prepare(directory)) {
            Node server = cluster.node("s1");
            Path config = server.agent().directory().resolve("agent.json");
            Launcher.Result check = server.cli("validate", "-from-consul", config.toString());
            assertThat(check.out()).contains(output);

            cluster.nodes().forEach(Node::spawn);
            if (check.exit() == 0) {
                assertThat(cluster.awaitLeader().send("PUT", "/v1/kv/a", "1").status())
                        .isEqualTo(200);
            } else {
                // A server logs the predicted reason, which no retry can change.
                await().atMost(START_TIMEOUT)
                        .until(() -> cluster.nodes().stream()
                                .anyMatch(node -> node.agent().log().contains(output)));
                assertThat(cluster.leader()).isEmpty();
            }
        }
    }
}
