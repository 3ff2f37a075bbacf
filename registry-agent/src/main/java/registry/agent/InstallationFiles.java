package registry.agent;

import java.lang.management.ManagementFactory;
import java.security.GeneralSecurityException;
import java.util.ResourceBundle;
import javax.crypto.Cipher;
import registry.common.os.Libc;

/**
 * The files that libraries and the bundled Java runtime open by path on first use. An upgrade may have moved or removed
 * them by then, and a class that has failed to initialize stays unusable until the agent restarts.
 */
final class InstallationFiles {
    private InstallationFiles() {}

    static void preload() {
        Libc.preload();
        // The resources of the servlet API, for the routes that Javalin serves.
        var _ = ResourceBundle.getBundle("jakarta.servlet.LocalStrings");
        // The native management libraries, for metrics.
        var _ = ManagementFactory.getMemoryMXBean();
        try {
            // The cryptographic policy files, for TLS. Any cipher loads them.
            var _ = Cipher.getInstance("ChaCha20-Poly1305");
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the Java runtime lacks a required cipher", e);
        }
    }
}
