package registry.cli.tls;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyStore.PrivateKeyEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.net.IpAddresses;

/**
 * The {@code registry tls} subcommands, which create a CA and agent certificates.
 *
 * @param directory the directory in which files are read and written
 */
public record TlsCommands(Path directory) {
    /** The type of a certificate, which determines its name and extended key usages. */
    private enum Kind {
        SERVER("serverAuth,clientAuth"),
        CLIENT("clientAuth,serverAuth"),
        CLI("clientAuth");

        private final String word = name().toLowerCase(Locale.ROOT);
        private final String uses;

        Kind(String uses) {
            this.uses = uses;
        }
    }

    public void createCa(Flags flags, Terminal terminal, AgentConnection agent)
            throws GeneralSecurityException, IOException, InterruptedException {
        // Scripts end with "-name-constraint true", which works because Consul ignores arguments.
        if (!flags.isOn("name-constraint") || !flags.arguments().equals(List.of("true"))) {
            requireNoArguments(flags);
        }
        String domain = flags.get("domain", "consul");
        var permitted = new ArrayList<String>();
        if (flags.isOn("name-constraint")) {
            permitted.addAll(nonBlank(flags, "additional-name-constraint"));
            permitted.addAll(List.of(domain, "localhost"));
        } else if (flags.hasValue("additional-name-constraint")) {
            terminal.printError("Warning: -additional-name-constraint has no effect without -name-constraint");
        }
        String prefix = domain + "-agent-ca";
        for (Path file : List.of(certificate(prefix), key(prefix))) {
            if (Files.exists(file)) {
                throw new CommandException(file + " already exists.");
            }
        }
        write(
                prefix,
                CertificateAuthority.create(directory, days(flags, "1825"), flags.get("common-name"), permitted)
                        .keyEntry(),
                terminal);
    }

    public void issue(Flags flags, Terminal terminal, AgentConnection agent)
            throws GeneralSecurityException, IOException, InterruptedException {
        requireNoArguments(flags);
        List<Kind> kinds =
                Stream.of(Kind.values()).filter(kind -> flags.isOn(kind.word)).toList();
        if (kinds.size() != 1) {
            throw CommandException.usageError("Please provide either -server, -client, or -cli");
        }
        Kind kind = kinds.getFirst();
        if (!flags.get("node").isEmpty() && kind != Kind.SERVER) {
            throw new CommandException("-node requires -server");
        }
        Duration days = days(flags, "365");
        String datacenter = flags.get("dc", "dc1");
        String domain = flags.get("domain", "consul");
        Path certificate = directory.resolve(flags.get("ca", domain + "-agent-ca.pem"));
        Path key = directory.resolve(flags.get("key", domain + "-agent-ca-key.pem"));
        for (Path file : List.of(certificate, key)) {
            if (!Files.isReadable(file)) {
                String reason = Files.exists(file) ? "permission denied" : "no such file or directory";
                throw new CommandException("Error reading CA: " + file + ": " + reason);
            }
        }
        List<String> addresses = new ArrayList<>(nonBlank(flags, "additional-ipaddress"));
        for (String address : addresses) {
            if (!IpAddresses.isIp(address)) {
                throw new CommandException("-additional-ipaddress: \"%s\" is not an IP address".formatted(address));
            }
        }
        addresses.add("127.0.0.1");
        List<String> names = new ArrayList<>();
        names.add("%s.%s.%s".formatted(kind.word, datacenter, domain));
        if (!flags.get("node").isEmpty()) {
            names.add(flags.get("node") + "." + names.getFirst());
        }
        names.addAll(nonBlank(flags, "additional-dnsname"));
        names.add("localhost");
        var authority = CertificateAuthority.read(certificate, key, directory);
        terminal.println("==> Using " + certificate + " and " + key);
        write(
                freePrefix("%s-%s-%s-".formatted(datacenter, kind.word, domain)),
                authority.issue(names, addresses, kind.uses, days),
                terminal);
    }

    private static List<String> nonBlank(Flags flags, String name) {
        return flags.all(name).stream()
                .map(String::strip)
                .filter(value -> !value.isEmpty())
                .toList();
    }

    private static void requireNoArguments(Flags flags) {
        if (!flags.arguments().isEmpty()) {
            throw CommandException.usageError(
                    "Unexpected argument: " + flags.arguments().getFirst());
        }
    }

    private static Duration days(Flags flags, String defaultDays) {
        long days = Long.parseLong(flags.get("days", defaultDays));
        if (days < 1 || days > 36_500) {
            throw new CommandException("-days must be between 1 and 36500");
        }
        return Duration.ofDays(days);
    }

    /** Returns {@code stem} followed by the lowest number that no existing certificate or key file uses. */
    private String freePrefix(String stem) {
        int number = 0;
        while (Files.exists(certificate(stem + number)) || Files.exists(key(stem + number))) {
            number++;
        }
        return stem + number;
    }

    private Path certificate(String prefix) {
        return directory.resolve(prefix + ".pem");
    }

    private Path key(String prefix) {
        return directory.resolve(prefix + "-key.pem");
    }

    /** Writes a certificate and its private key to new files. Only the owner can read the key. */
    private void write(String prefix, PrivateKeyEntry entry, Terminal terminal)
            throws GeneralSecurityException, IOException {
        byte[] certificate = entry.getCertificate().getEncoded();
        write(certificate(prefix), "CERTIFICATE", certificate, "rw-r--r--", terminal);
        byte[] key = entry.getPrivateKey().getEncoded();
        write(key(prefix), "PRIVATE KEY", key, "rw-------", terminal);
    }

    private static void write(Path file, String pemLabel, byte[] der, String permissions, Terminal terminal)
            throws IOException {
        Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(permissions)));
        String text = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(der);
        Files.writeString(
                file,
                "-----BEGIN %1$s-----\n%2$s\n-----END %1$s-----\n".formatted(pemLabel, text),
                StandardCharsets.US_ASCII);
        terminal.println("==> Saved " + file);
    }
}
