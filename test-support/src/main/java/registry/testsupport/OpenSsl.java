package registry.testsupport;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Creates certificates with the {@code openssl} program, in forms that {@code registry tls} does not issue. The
 * certificate NAME is stored in the directory as NAME.pem, and its key as NAME.key.
 */
public record OpenSsl(Path directory) {
    /** The extension that marks a CA. */
    public static final String CA = "basicConstraints=critical,CA:TRUE";

    /**
     * Issues a certificate for 30 days, with a new EC key unless its key exists.
     *
     * @param issuer the name of the CA, or {@code name} for a self-signed certificate
     * @param subject a subject such as {@code /CN=Root}, or {@code /} for an empty one
     * @param extensions lines in the format of x509v3_config(5)
     */
    public Path issue(String name, String issuer, String subject, String... extensions) throws IOException {
        if (!Files.exists(directory.resolve(name + ".key"))) {
            run("ecparam -name prime256v1 -genkey -out %s.key".formatted(name));
        }
        Files.write(directory.resolve(name + ".ext"), List.of(extensions));
        run("req -new -key %1$s.key -subj %2$s -out %1$s.csr".formatted(name, subject));
        String signer = name.equals(issuer)
                ? "-signkey %s.key".formatted(name)
                : "-CA %1$s.pem -CAkey %1$s.key -CAcreateserial".formatted(issuer);
        run("x509 -req -in %1$s.csr %2$s -days 30 -extfile %1$s.ext -out %1$s.pem".formatted(name, signer));
        return directory.resolve(name + ".pem");
    }

    /** Writes the certificates with the given space-separated names to one file. */
    public Path concatenate(String file, String names) throws IOException {
        var pem = new StringBuilder();
        for (String name : names.split(" ", -1)) {
            pem.append(Files.readString(directory.resolve(name + ".pem")));
        }
        Path path = directory.resolve(file);
        Files.createDirectories(path.getParent());
        return Files.writeString(path, pem);
    }

    /** Runs {@code openssl} in the directory, with space-separated arguments. */
    public void run(String arguments) throws IOException {
        Prerequisites.requirePrograms("openssl");
        Process process = new ProcessBuilder(("openssl " + arguments).split(" ", -1))
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException("openssl %s failed: %s".formatted(arguments, output));
        }
    }
}
