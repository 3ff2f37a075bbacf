package registry.common.tls;

import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SNIServerName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.StandardConstants;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import registry.common.limit.LogRateLimiter;
import registry.common.net.GoUrl;
import registry.common.net.IpAddresses;

/**
 * The TLS configuration of an HTTP client: the CAs that it trusts and its client certificate. Changed files are
 * reloaded for the next connection. If the new files are invalid, the last valid ones stay in use.
 *
 * <p>A trusted CA stays trusted after it has expired, as it does between agents. The CLI and {@code registry-haproxy}
 * therefore keep working for as long as the cluster does. Health checks add their own test of the CA's expiry.
 */
public final class ClientTls {
    /** The default configuration, which trusts the system's CAs and has no client certificate. */
    public static final ClientTls DEFAULT =
            new ClientTls(TlsFiles.NONE, true, "", new Options("ca_file", "cert_file", "key_file", "the server name"));

    public static final ClientTls INSECURE = new ClientTls(TlsFiles.NONE, false, "", DEFAULT.options);

    private final TlsFiles files;

    /** The files and directories whose modification causes a reload. */
    private final List<Path> watched = new ArrayList<>();

    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofMinutes(5));
    private final boolean verify;
    private final String serverName;
    private final Options options;
    private volatile @Nullable Current current;
    private volatile boolean accepted;

    /**
     * The names of the flags or settings that configure the CA, the certificate, the key and the server name. Error
     * messages refer to these names.
     */
    public record Options(String ca, String certificate, String key, String serverName) {}

    /** The loaded files and their modification times. */
    private record Current(List<Optional<FileTime>> version, TlsFiles.Loaded loaded) {}

    /**
     * A host name for the SNI extension. As in Go, any name is accepted and a trailing dot is removed. The JDK's own
     * SNI support is too strict: it omits names without a dot, and {@code SNIHostName} rejects underscores, which are
     * common in container names.
     */
    private static final class ServerName extends SNIServerName {
        ServerName(String name) {
            super(StandardConstants.SNI_HOST_NAME, name.replaceFirst("\\.$", "").getBytes(StandardCharsets.UTF_8));
        }
    }

    /**
     * Creates a configuration.
     *
     * @param files the TLS files. Without a CA file, the system's CAs are trusted.
     * @param verify whether the server's certificate chain and name are verified
     * @param serverName the name that the certificate must have, or an empty string to use the host of the address. A
     *     port after the name is ignored.
     */
    public ClientTls(TlsFiles files, boolean verify, String serverName, Options options) {
        this.files = files;
        Stream.of(files.ca(), files.certificate(), files.key())
                .filter(Objects::nonNull)
                .forEach(file -> watched.add(file.path()));
        if (verify && files.ca() == null) {
            watched.addAll(SystemCas.of(System.getenv()).locations());
        }
        this.verify = verify;
        this.serverName = serverName.replaceFirst("^([^:]*):[0-9]+$", "$1");
        this.options = options;
    }

    /**
     * Wraps a connected socket in TLS. The handshake happens when the first bytes are sent.
     *
     * @throws IOException if a TLS file is invalid; the message is suitable for the user
     */
    public SSLSocket wrap(Socket plain, String host) throws IOException {
        SSLContext context = load().context();
        String name = serverName.isEmpty() ? host : serverName;
        var socket = (SSLSocket) context.getSocketFactory().createSocket(plain, name, plain.getPort(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        if (!name.isEmpty() && !IpAddresses.isIp(name)) {
            parameters.setServerNames(List.of(new ServerName(name)));
        }
        // If certificate verification is off, old TLS versions stay enabled so that health checks
        // can reach old appliances.
        if (verify) {
            CipherSuites.disableLegacyTls(context, parameters);
        }
        socket.setSSLParameters(parameters);
        return socket;
    }

    /**
     * Returns the loaded certificates and keys. The files are read again if their modification times have changed. If
     * the changed files are invalid, the previous result is returned, and the next call reads them again.
     *
     * @throws IOException if the files are invalid and have never been loaded successfully
     */
    public TlsFiles.Loaded load() throws IOException {
        List<Optional<FileTime>> version =
                watched.stream().map(ClientTls::lastModified).toList();
        Current last = current;
        if (last != null && last.version.equals(version)) {
            return last.loaded;
        }
        try {
            TlsFiles.Loaded loaded = files.load(verify ? TlsFiles.Trust.CA_OR_SYSTEM : TlsFiles.Trust.ANY);
            current = new Current(version, loaded);
            return loaded;
        } catch (IOException e) {
            if (last == null) {
                throw e;
            }
            if (warnings.tryAcquire(String.valueOf(e.getMessage()))) {
                // A static logger would make every command of the CLI initialize the logging.
                LoggerFactory.getLogger(ClientTls.class)
                        .warn("failed to reload TLS files, keeping the previous ones: error=\"{}\"", e.getMessage());
            }
            return last.loaded;
        }
    }

    /** An unreadable file has no time, so that a correction of its owner or mode counts as a modification. */
    private static Optional<FileTime> lastModified(Path file) {
        try {
            return Files.isReadable(file) ? Optional.of(Files.getLastModifiedTime(file)) : Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /**
     * Records that an agent has responded. After this call, a connection failure is attributed to the client
     * certificate only if the agent sends a fatal TLS alert.
     */
    public void markAccepted() {
        accepted = true;
    }

    /**
     * Returns an exception that describes the likely TLS-related cause of a failure and how to fix it. Returns
     * {@code failure} itself if no such cause is likely.
     *
     * <p>A rejected client certificate is hard to recognize: depending on timing, the client sees an alert or a closed
     * connection, either during or after the handshake.
     */
    public IOException explain(IOException failure, URI agent) {
        String diagnosis = diagnose(failure, agent);
        return diagnosis == null ? failure : new SSLException(diagnosis, failure);
    }

    /** Returns why the agent's certificate failed verification, or null if that is not the cause of the failure. */
    private @Nullable String verificationError(IOException failure, URI agent) {
        String host = serverName.isEmpty() ? GoUrl.parse(agent.toString()).host() : serverName;
        String error = null;
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            switch (cause) {
                case CertificateExpiredException e -> {
                    return "x509: certificate has expired (%s); renew the agent's certificate"
                            .formatted(e.getMessage());
                }
                case CertificateNotYetValidException e -> {
                    return ("x509: certificate is not yet valid (%s); check this host's clock "
                                    + "and the start date of the agent's certificate")
                            .formatted(e.getMessage());
                }
                case CertPathValidatorException e
                when NameConstraints.isViolation(e) -> {
                    return "x509: %s; issue the certificate without that name".formatted(NameConstraints.describe(e));
                }
                case CertPathBuilderException e -> error = unknownAuthority();
                case CertPathValidatorException e -> error = unknownAuthority();
                case CertificateException e ->
                    error = ("x509: certificate is not valid for %s: %s; use an address that the "
                                    + "certificate lists, or set %s")
                            .formatted(host, e.getMessage(), options.serverName);
                default -> {}
            }
        }
        return error;
    }

    private @Nullable String diagnose(IOException failure, URI agent) {
        String error = verificationError(failure, agent);
        if (error != null) {
            return error;
        }
        String message = String.valueOf(failure.getMessage());
        if (TlsError.PLAINTEXT_PEER.matches(failure)) {
            return "http: server gave HTTP response to HTTPS client: %s does not use TLS"
                    .formatted(agent.getRawAuthority());
        }
        if (TlsError.NO_COMMON_PARAMETERS.matches(failure)) {
            return "tls: handshake failure: check that the agent has a certificate and shares "
                    + "a TLS version and a cipher suite with this client";
        }
        boolean unreachable = failure instanceof ConnectException
                || failure instanceof UnknownHostException
                || failure instanceof SocketTimeoutException;
        boolean rejected = TlsError.ALERT_RECEIVED.matches(failure);
        if (unreachable || (accepted && !rejected)) {
            return null;
        }
        Current last = current;
        Optional<String> validityError = last == null ? Optional.empty() : last.loaded.validityError(Instant.now());
        if (validityError.isPresent()) {
            return validityError.get();
        }
        TlsFile certificate = files.certificate();
        if (rejected) {
            return certificate == null
                    ? ("tls: the agent rejected the connection (%s); "
                                    + "if the agent requires a client certificate, set %s and %s")
                            .formatted(message, options.certificate, options.key)
                    : ("tls: the agent rejected the connection (%s); check that the certificate "
                                    + "in %s is signed by a CA that the agent trusts")
                            .formatted(message, certificate);
        }
        return certificate == null
                ? "%s; if the agent requires a client certificate, set %s and %s"
                        .formatted(message, options.certificate, options.key)
                : "%s; the agent may have rejected the certificate in %s".formatted(message, certificate);
    }

    private String unknownAuthority() {
        return files.ca() == null
                ? "x509: certificate signed by unknown authority: specify the agent's CA certificate with " + options.ca
                : "x509: certificate signed by unknown authority: the issuer is not a CA in " + files.ca();
    }
}
