package registry.common.tls;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The system's CA certificates. As in Go, they are those of one bundle and of a list of directories, without their
 * subdirectories. {@code SSL_CERT_FILE} replaces the bundle, and {@code SSL_CERT_DIR} the directories.
 *
 * @param locations the bundle and the directories
 * @param isOverridden whether either variable is set
 */
record SystemCas(List<Path> locations, boolean isOverridden) {
    /** The locations of the bundle on Debian, Red Hat and SUSE. */
    private static final List<String> BUNDLES =
            List.of("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem");

    private static final List<String> DIRECTORIES = List.of("/etc/ssl/certs", "/etc/pki/tls/certs");

    static SystemCas of(Map<String, String> environment) {
        String bundle = environment.getOrDefault("SSL_CERT_FILE", "");
        String directories = environment.getOrDefault("SSL_CERT_DIR", "");
        List<Path> locations = Stream.concat(
                        bundle.isEmpty() ? readable(BUNDLES).limit(1) : Stream.of(Path.of(bundle)),
                        directories.isEmpty()
                                ? readable(DIRECTORIES)
                                : Stream.of(directories.split(":"))
                                        .filter(path -> !path.isEmpty())
                                        .map(Path::of))
                .toList();
        return new SystemCas(locations, !bundle.isEmpty() || !directories.isEmpty());
    }

    private static Stream<Path> readable(List<String> paths) {
        return paths.stream().map(Path::of).filter(Files::isReadable);
    }

    /**
     * Reads the certificates. Skips missing and forbidden files, and anything that is not a valid certificate.
     *
     * @throws IOException after any other error, which may be temporary
     */
    Set<X509Certificate> read() throws IOException {
        var files = new LinkedHashSet<Path>();
        for (Path location : locations) {
            for (Path file : filesOf(location)) {
                // A directory often has several links to each file.
                files.add(file.toRealPath());
            }
        }
        var certificates = new LinkedHashSet<X509Certificate>();
        for (Path file : files) {
            certificates.addAll(Pem.validCertificates("system CA certificates", file));
        }
        return certificates;
    }

    private static List<Path> filesOf(Path location) throws IOException {
        if (!Files.isReadable(location)) {
            return List.of();
        }
        if (!Files.isDirectory(location)) {
            return List.of(location);
        }
        try (Stream<Path> entries = Files.list(location)) {
            return entries.filter(Files::isRegularFile)
                    .filter(Files::isReadable)
                    .toList();
        }
    }
}
