package registry.test;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.JarURLConnection;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;

/** The command {@code registry}, which the jar of the test kit brings as a tarball. */
final class RegistryBinary {
    /** Two at once both unpack, and the first puts its folder in place. */
    private static final String UNPACK =
            """
            mkdir -p "${0%/*}" && part=$(mktemp -d "$0.XXXXXX") && tar -xz --strip-components=1 -C "$part" || exit
            mv -T "$part" "$0" 2>/dev/null || rm -rf "$part"
            """;

    private RegistryBinary() {}

    /** In the folder {@code registry.home}, or else in the user's cache folder. */
    static String path() throws IOException, InterruptedException {
        String home = System.getProperty("registry.home", "");
        return Path.of(home.isEmpty() ? unpacked() : home, "bin", "registry").toString();
    }

    private static String unpacked() throws IOException, InterruptedException {
        URL tarball = RegistryBinary.class.getResource("registry.tar.gz");
        if (tarball == null) {
            throw new IOException("no program in this jar: make install-test-kit puts it there");
        }
        String cache = System.getenv("XDG_CACHE_HOME");
        // Another build has another checksum.
        long checksum = ((JarURLConnection) tarball.openConnection()).getJarEntry().getCrc();
        Path folder =
                Path.of(cache == null ? System.getProperty("user.home") + "/.cache" : cache)
                        .resolve("registry/%08x".formatted(checksum));
        if (!Files.exists(folder)) {
            var command = new ProcessBuilder("sh", "-c", UNPACK, folder.toString());
            Process shell = command.redirectError(Redirect.INHERIT).start();
            try (var in = tarball.openStream();
                    var out = shell.getOutputStream()) {
                in.transferTo(out);
            }
            if (shell.waitFor() != 0) {
                throw new IOException("can't unpack the program to " + folder);
            }
        }
        return folder.toString();
    }
}
