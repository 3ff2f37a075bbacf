package registry.common.tls;

import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import registry.common.net.GoUrl;

/**
 * TLS of a client of the HTTP API: which agents it trusts, and how it identifies itself. Files that
 * have changed are read again at the next connection; while they can't be used the last good ones
 * stay in use.
 */
public final class ClientTls {
    /** Trusts the authorities that the system trusts, and has no certificate of its own. */
    public static final ClientTls DEFAULT =
            new ClientTls(
                    TlsFiles.NONE,
                    true,
                    "",
                    new Options("ca_file", "cert_file", "key_file", "the server name"));

    public static final ClientTls ANY_PEER =
            new ClientTls(TlsFiles.NONE, false, "", DEFAULT.options);

    private final TlsFiles files;

    /** The same, with the system's authorities if there are no others. */
    private final TlsFiles complete;

    private final boolean verify;
    private final String serverName;
    private final Options options;
    private volatile @Nullable Current current;
    private volatile boolean accepted;

    /** What a user sets each part with, for messages that say what to do. */
    public record Options(String ca, String certificate, String key, String serverName) {}

    /**
     * @param version times of the files
     */
    private record Current(List<Optional<FileTime>> version, TlsFiles.Loaded loaded) {}

    /**
     * @param files without {@code ca} the authorities that the system trusts are trusted
     * @param verify whether an agent needs a trusted certificate with the right name
     * @param serverName the name that the certificate must have; empty for that of the address
     */
    public ClientTls(TlsFiles files, boolean verify, String serverName, Options options) {
        this.files = files;
        this.complete = verify ? files.orSystem() : files;
        this.verify = verify;
        this.serverName = serverName;
        this.options = options;
    }

    /**
     * TLS on a connection to a host; the certificate of the other end has to name it. Both shake
     * hands when the first bytes are sent.
     *
     * @throws IOException when a file can't be used, with a message for the user
     */
    public SSLSocket over(Socket plain, String host) throws IOException {
        SSLContext context = load().context();
        var socket =
                (SSLSocket)
                        context.getSocketFactory()
                                .createSocket(
                                        plain,
                                        serverName.isEmpty() ? host : serverName,
                                        plain.getPort(),
                                        true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        // Old appliances speak nothing newer. Without verification a connection is not safe anyway.
        if (verify) {
            parameters.setProtocols(new String[] {"TLSv1.3", "TLSv1.2"});
            parameters.setCipherSuites(CipherSuites.enabled(context, List.of()));
        }
        socket.setSSLParameters(parameters);
        return socket;
    }

    /** Reads the files as they are now; the last good ones stay in use while they can't be used. */
    public TlsFiles.Loaded load() throws IOException {
        List<Optional<FileTime>> version =
                Stream.of(
                                Optional.ofNullable(complete.ca()),
                                Optional.ofNullable(files.certificate()),
                                Optional.ofNullable(files.key()))
                        .map(file -> file.flatMap(ClientTls::lastModified))
                        .toList();
        Current last = current;
        if (last != null && last.version.equals(version)) {
            return last.loaded;
        }
        TlsFiles.Loaded loaded;
        try {
            loaded = complete.load(verify ? TlsFiles.Trust.CA_OR_RUNTIME : TlsFiles.Trust.ANY);
        } catch (IOException e) {
            if (last == null) {
                throw e;
            }
            loaded = last.loaded;
        }
        current = new Current(version, loaded);
        return loaded;
    }

    private static Optional<FileTime> lastModified(TlsFile file) {
        try {
            return Optional.of(Files.getLastModifiedTime(file.path()));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Notes that an agent has answered: connections that end after that have another reason. */
    public void accepted() {
        accepted = true;
    }

    /**
     * What a request to {@code agent} failed with, with the reason and what to do about it where
     * that is TLS. A refused client learns of it in the handshake or after it, from an alert or
     * from a closed connection, as the timing has it.
     */
    public IOException explained(IOException failure, URI agent) {
        String why = why(failure, agent);
        return why == null ? failure : new SSLException(why, failure);
    }

    /**
     * Why this client does not accept the agent's certificate; null when that is not the reason.
     */
    private @Nullable String unverified(IOException failure, URI agent) {
        String host = serverName.isEmpty() ? GoUrl.parse(agent.toString()).host() : serverName;
        String unverified = null;
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            switch (cause) {
                case CertificateExpiredException e -> {
                    return "x509: certificate has expired: the agent needs a new one: "
                            + e.getMessage();
                }
                case CertificateNotYetValidException e -> {
                    return "x509: certificate is not yet valid: " + e.getMessage();
                }
                case CertPathBuilderException e -> unverified = unknownAuthority();
                case CertPathValidatorException e -> unverified = unknownAuthority();
                case CertificateException e ->
                        unverified =
                                "x509: certificate is not valid for %s: %s; use an address that it names, or set %s"
                                        .formatted(host, e.getMessage(), options.serverName);
                default -> {}
            }
        }
        return unverified;
    }

    private @Nullable String why(IOException failure, URI agent) {
        String unverified = unverified(failure, agent);
        if (unverified != null) {
            return unverified;
        }
        String message = String.valueOf(failure.getMessage());
        if (message.contains("Unsupported or unrecognized SSL message")) {
            return "http: server gave HTTP response to HTTPS client: %s does not use TLS"
                    .formatted(agent.getRawAuthority());
        }
        if (message.contains("handshake_failure") || message.contains("protocol_version")) {
            return "tls: handshake failure: the agent has no certificate, or no TLS version or cipher suite in common with this client";
        }
        boolean unreached =
                failure instanceof ConnectException
                        || failure instanceof UnknownHostException
                        || failure instanceof SocketTimeoutException;
        boolean refused = message.contains("fatal alert");
        if (unreached || accepted && !refused) {
            return null;
        }
        Current last = current;
        Optional<String> fault = last == null ? Optional.empty() : last.loaded.fault(Instant.now());
        if (fault.isPresent()) {
            return fault.get();
        }
        TlsFile certificate = files.certificate();
        if (refused) {
            return certificate == null
                    ? "tls: the agent asks for a client certificate: set %s and %s (%s)"
                            .formatted(options.certificate, options.key, message)
                    : "tls: the agent refuses the certificate in %s: it has to come from an authority that the agent trusts (%s)"
                            .formatted(certificate, message);
        }
        return certificate == null
                ? "%s; if the agent asks for a client certificate, set %s and %s"
                        .formatted(message, options.certificate, options.key)
                : "%s; the agent may refuse the certificate in %s".formatted(message, certificate);
    }

    private String unknownAuthority() {
        return files.ca() == null
                ? "x509: certificate signed by unknown authority: name the file of the agent's authority with "
                        + options.ca
                : "x509: certificate signed by unknown authority: it is not of an authority in "
                        + files.ca();
    }
}
