package registry.common.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.testsupport.OpenSsl;

/** Tests the loading of certificate chains and CA directories. */
@Tag("verify")
class TlsFilesTest {
    @TempDir
    private static Path directory;

    private static OpenSsl openSsl;
    private static TlsFile key;

    @BeforeAll
    static void issueCertificates() throws IOException {
        openSsl = new OpenSsl(directory);
        // These keys have the same algorithm, but signatures of different lengths.
        openSsl.run("genrsa -out root.key 2560");
        openSsl.run("genrsa -out leaf.key 2048");
        openSsl.issue("root", "root", "/CN=Root", OpenSsl.CA);
        openSsl.issue("other", "other", "/CN=Other", OpenSsl.CA);
        openSsl.issue("middle", "root", "/CN=Middle", OpenSsl.CA);
        Files.copy(directory.resolve("middle.key"), directory.resolve("cross.key"));
        openSsl.issue("cross", "other", "/CN=Middle", OpenSsl.CA);
        openSsl.issue("leaf", "middle", "/CN=Leaf");
        key = new TlsFile("key_file", directory.resolve("leaf.key"));
    }

    @ParameterizedTest
    @CsvSource({
        "leaf middle root,             leaf middle root",
        "leaf root middle,             leaf middle root",
        "root middle leaf,             leaf middle root",
        "middle leaf,                  leaf middle",
        "leaf middle middle leaf root, leaf middle root",
        "leaf other middle,            leaf middle",
        "cross leaf middle,            leaf cross middle"
    })
    void ordersChainFromTheCertificateOfTheKey(String stored, String sent) throws Exception {
        var chain = new TlsFile("cert_file", openSsl.concatenate("chain.pem", stored));
        var ca = new TlsFile("ca_file", openSsl.concatenate("ca.pem", "root"));

        assertThat(TlsFiles.loadKeyPair(chain, key).getCertificateChain())
                .containsExactlyElementsOf(Pem.certificates("sent", openSsl.concatenate("sent.pem", sent)));
        assertAuthorityIsRoot(new TlsFiles(ca, chain, key));
    }

    @Test
    void namesBothFilesIfNoCertificateMatchesTheKey() throws IOException {
        var chain = new TlsFile("cert_file", openSsl.concatenate("cas.pem", "root middle"));

        assertThatThrownBy(() -> new TlsFiles(null, chain, key).load(TlsFiles.Trust.CA))
                .hasMessage(key + ": the key does not match the certificate in " + chain);
    }

    @Test
    void readsCertificatesInSubdirectories() throws IOException {
        Path cas = Files.createDirectories(directory.resolve("cas/a")).getParent();
        Files.createSymbolicLink(cas.resolve("a/loop"), cas);
        Files.writeString(cas.resolve("a/README"), "no certificate");
        Path link = Files.createSymbolicLink(directory.resolve("link"), cas);
        var files = new TlsFiles(new TlsFile("ca_path", link), null, null);
        assertThatThrownBy(() -> files.load(TlsFiles.Trust.CA))
                .hasMessageContaining(link + ": the directory contains no");

        openSsl.concatenate("cas/a/b/root.pem", "root");
        assertAuthorityIsRoot(files);

        Files.writeString(cas.resolve("a/bad.pem"), "-----BEGIN CERTIFICATE-----AAAA-----END CERTIFICATE-----");
        assertThatThrownBy(() -> files.load(TlsFiles.Trust.CA))
                .hasMessageContaining(link + "/a/bad.pem: failed to parse");
    }

    @Test
    void systemCasCombineTheBundleWithTheDirectoriesAndSkipWhatIsUnusable() throws IOException {
        Path bundle = openSsl.concatenate("bundle.pem", "root");
        Files.writeString(
                bundle, "-----BEGIN CERTIFICATE-----AAAA-----END CERTIFICATE-----\n" + Files.readString(bundle));
        Path first = openSsl.concatenate("first/other.pem", "other").getParent();
        Path second = openSsl.concatenate("second/middle.pem", "middle").getParent();
        openSsl.concatenate("first/nested/leaf.pem", "leaf");
        Files.writeString(first.resolve("notes.txt"), "no certificate");
        Files.createSymbolicLink(first.resolve("dangling"), directory.resolve("none"));
        String directories = "%s::%s:%s".formatted(first, directory.resolve("none"), second);

        assertThat(SystemCas.of(Map.of("SSL_CERT_FILE", bundle.toString(), "SSL_CERT_DIR", directories))
                        .read())
                .extracting(ca -> ca.getSubjectX500Principal().toString())
                .containsExactly("CN=Root", "CN=Other", "CN=Middle");
    }

    @Test
    void eachVariableReplacesOnlyItsHalfOfTheSystemCas() {
        var defaults = SystemCas.of(Map.of("SSL_CERT_FILE", "", "SSL_CERT_DIR", ""));
        var byIsDirectory = defaults.locations().stream().collect(Collectors.partitioningBy(Files::isDirectory));

        assertThat(defaults.isOverridden()).isFalse();
        assertThat(SystemCas.of(Map.of("SSL_CERT_FILE", "own")).locations())
                .hasSize(1 + byIsDirectory.get(true).size())
                .contains(Path.of("own"))
                .containsAll(byIsDirectory.get(true));
        assertThat(SystemCas.of(Map.of("SSL_CERT_DIR", "own")).locations())
                .hasSize(1 + byIsDirectory.get(false).size())
                .contains(Path.of("own"))
                .containsAll(byIsDirectory.get(false));
    }

    /** A correction of a file's owner or mode does not change its modification time either. */
    @Test
    void clientRetriesFailedReloadOfUnchangedFiles() throws IOException {
        Path file = openSsl.concatenate("renewed.pem", "other");
        var tls = new ClientTls(
                new TlsFiles(new TlsFile("ca_file", file), null, null),
                true,
                "",
                new ClientTls.Options("ca", "cert", "key", "name"));
        TlsFiles.Loaded first = tls.load();

        Files.setLastModifiedTime(Files.writeString(file, ""), FileTime.fromMillis(0));
        assertThat(tls.load()).isSameAs(first);

        Files.setLastModifiedTime(openSsl.concatenate("renewed.pem", "root"), FileTime.fromMillis(0));
        assertThat(tls.load().authority().getSubjectX500Principal()).hasToString("CN=Root");
        assertThat(tls.load()).isSameAs(tls.load());
    }

    private static void assertAuthorityIsRoot(TlsFiles files) throws IOException {
        assertThat(files.load(TlsFiles.Trust.CA).authority().getSubjectX500Principal())
                .hasToString("CN=Root");
    }
}
