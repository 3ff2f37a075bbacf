package registry.test;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.JarURLConnection;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/**
 * Locates the {@code registry} command. The test kit's jar contains the registry distribution as one tarball per
 * platform.
 */
final class RegistryBinary {
    /**
     * The shell script that unpacks the tarball. If several JVMs run it concurrently, each unpacks into its own
     * temporary directory. The first one renames its directory to the target, and the others discard theirs.
     */
    private static final String UNPACK = """
            mkdir -p "${0%/*}" && part=$(mktemp -d "$0.XXXXXX") && tar -xz --strip-components=1 -C "$part" || exit
            mv -T "$part" "$0" 2>/dev/null || rm -rf "$part"
            """;

    private RegistryBinary() {}

    /**
     * Returns the path of the command. If the system property {@code registry.home} is set, that installation is used.
     * Otherwise the tarball is unpacked into the user's cache directory.
     */
    static String path() throws IOException, InterruptedException {
        String home = System.getProperty("registry.home", "");
        return Path.of(home.isEmpty() ? unpacked() : home, "bin", "registry").toString();
    }

    private static String unpacked() throws IOException, InterruptedException {
        String platform = System.getProperty("os.name").toLowerCase(Locale.ROOT)
                + "-"
                + System.getProperty("os.arch").replace("amd64", "x86_64");
        URL tarball = RegistryBinary.class.getResource("registry-" + platform + ".tar.gz");
        if (tarball == null) {
            throw new IOException("this library does not contain registry for "
                    + platform
                    + "; set the system property registry.home to an installation, or run "
                    + "the container image with TestCluster.ofCommand");
        }
        String cache = System.getenv("XDG_CACHE_HOME");
        // The checksum gives each build its own directory.
        long checksum =
                ((JarURLConnection) tarball.openConnection()).getJarEntry().getCrc();
        Path directory = Path.of(cache == null || cache.isEmpty() ? System.getProperty("user.home") + "/.cache" : cache)
                .resolve("registry/%08x".formatted(checksum));
        if (!Files.exists(directory)) {
            var command = new ProcessBuilder("sh", "-c", UNPACK, directory.toString());
            Process shell = command.redirectError(Redirect.INHERIT).start();
            try (var in = tarball.openStream();
                    var out = shell.getOutputStream()) {
                in.transferTo(out);
            }
            if (shell.waitFor() != 0) {
                throw new IOException("failed to unpack the registry distribution to " + directory);
            }
        }
        return directory.toString();
    }
}
