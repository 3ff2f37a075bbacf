package registry.cli.client;

import java.io.EOFException;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.ErrorTexts;
import registry.api.HealthSummary;
import registry.api.compat.GoBool;
import registry.api.json.Json;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.net.GoUrl;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.common.os.SystemError;
import registry.common.os.TextFiles;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import tools.jackson.databind.JsonNode;

/**
 * The connection from a command to an agent. It is configured by the same flags and environment variables as the Consul
 * CLI, and reports failures in the same format.
 *
 * <p>The methods with an {@code errorPrefix} argument throw a {@link CommandException} on a network error. Except for
 * {@code send} and {@code download}, they also throw it if the response status is not 200. In both cases, the message
 * starts with that prefix. They add {@code -datacenter} and {@code -stale} to the given {@link UrlQuery}, so use a
 * query for only one request.
 */
public final class AgentConnection implements AutoCloseable {
    private static final String FILTERED_WARNING = "Results may be filtered by ACLs";
    private static final Duration REQUEST_TIMEOUT = Duration.ofMinutes(11);

    private static final Duration HINT_TIMEOUT = Duration.ofSeconds(5);
    private static final String CONNECT_FAILED = "Error connecting to Consul agent";
    private static final String CONNECTION_REFUSED_HINT =
            "\nCheck that the agent is running, or set its address with -http-addr.";

    private final Flags flags;
    private final Terminal terminal;
    private @Nullable RegistryClient client;
    private boolean isAnonymous;
    private boolean omitsToken;
    private boolean usesExactPaths;

    /** Creates a connection. It reads no files and sends no requests until it is first used. */
    public AgentConnection(Flags flags, Terminal terminal) {
        this.flags = flags;
        this.terminal = terminal;
    }

    /**
     * Returns the underlying client, creating it on first use.
     *
     * @throws CommandException if the connection flags are invalid
     */
    public RegistryClient client() {
        if (client == null) {
            client = connect();
        }
        return client;
    }

    /** Ignores the token's flags and variables. Call this before the first request. */
    public void omitToken() {
        omitsToken = true;
    }

    /** Makes the agent accept paths that are not normalized. Call this before the first request. */
    public void useExactPaths() {
        usesExactPaths = true;
    }

    private RegistryClient connect() {
        for (String option : List.of("namespace", "partition")) {
            String variable = "CONSUL_" + option.toUpperCase(Locale.ROOT);
            String value = flags.get(option, terminal.variable(variable));
            if (!List.of("", "default").contains(value)) {
                throw new CommandException("%s=%s: only \"default\" is supported"
                        .formatted(flags.isGiven(option) ? "-" + option : variable, value));
            }
        }
        var headers = new TreeMap<String, String>();
        String token = omitsToken ? "" : token();
        if (!token.isEmpty()) {
            headers.put("X-Consul-Token", token);
        }
        if (usesExactPaths) {
            headers.put("X-Registry-Path", "exact");
        }
        String credentials = terminal.variable("CONSUL_HTTP_AUTH");
        if (!credentials.isEmpty()) {
            byte[] text =
                    (credentials.contains(":") ? credentials : credentials + ":").getBytes(StandardCharsets.UTF_8);
            headers.put("Authorization", "Basic " + Base64.getEncoder().encodeToString(text));
        }
        isAnonymous = token.isEmpty();
        return RegistryClient.withHeaders(address(), headers, tls());
    }

    private String token() {
        String file = flags.get("token").isEmpty()
                ? setting("token-file", "CONSUL_HTTP_TOKEN_FILE")
                : flags.get("token-file");
        try {
            String content = file.isEmpty() ? "" : TextFiles.read(Path.of(file)).strip();
            return content.isEmpty() ? setting("token", "CONSUL_HTTP_TOKEN") : content;
        } catch (IOException e) {
            throw new CommandException(
                    "%s: error loading token file %s: %s".formatted(CONNECT_FAILED, file, DurableFiles.reason(e)));
        }
    }

    private ClientTls tls() {
        TlsFile ca = file("ca-file", "CONSUL_CACERT");
        var files = new TlsFiles(
                ca == null ? file("ca-path", "CONSUL_CAPATH") : ca,
                file("client-cert", "CONSUL_CLIENT_CERT"),
                file("client-key", "CONSUL_CLIENT_KEY"));
        if ((files.certificate() == null) != (files.key() == null)) {
            throw new CommandException(CONNECT_FAILED + ": -client-cert and -client-key must be used together");
        }
        return new ClientTls(
                files,
                isTrue("CONSUL_HTTP_SSL_VERIFY", true),
                setting("tls-server-name", "CONSUL_TLS_SERVER_NAME"),
                new ClientTls.Options("-ca-file", "-client-cert", "-client-key", "-tls-server-name"));
    }

    /** Returns the value of a flag or, if it is missing or empty, that of the variable. */
    private String setting(String flag, String variable) {
        return flags.nonEmpty(flag, terminal.variable(variable));
    }

    private @Nullable TlsFile file(String flag, String variable) {
        boolean isGiven = !flags.get(flag).isEmpty();
        String path = setting(flag, variable);
        return path.isEmpty() ? null : new TlsFile(isGiven ? "-" + flag : variable, Path.of(path));
    }

    private boolean isTrue(String variable, boolean defaultValue) {
        String text = terminal.variable(variable);
        Boolean value = text.isEmpty() ? Boolean.valueOf(defaultValue) : GoBool.parse(text);
        if (value == null) {
            throw new CommandException(
                    "%s: %s: \"%s\", expected true or false".formatted(CONNECT_FAILED, variable, text));
        }
        return value;
    }

    private URI address() {
        String given = setting("http-addr", "CONSUL_HTTP_ADDR");
        String text = given.isEmpty() ? "127.0.0.1:8500" : given;
        if (text.startsWith("unix://")) {
            return RegistryClient.socket(Path.of(text.substring("unix://".length())));
        }
        // CONSUL_HTTP_SSL enforces TLS even for an http:// address.
        boolean secure = isTrue("CONSUL_HTTP_SSL", false) || text.startsWith("https://");
        String host = text.replaceFirst("^(https?|tcp)://", "").replaceFirst("/+$", "");
        try {
            GoUrl address = GoUrl.parse((secure ? "https://" : "http://") + host);
            if (address.userInfo() != null) {
                throw new CommandException(
                        "%s: \"%s\": the address must not contain credentials; set CONSUL_HTTP_AUTH instead"
                                .formatted(CONNECT_FAILED, GoUrl.withoutPassword(text)));
            }
            if (!address.authority().isEmpty() && !host.contains("://")) {
                return address.toUri();
            }
        } catch (IllegalArgumentException e) {
            // The invalid address is reported below.
        }
        throw new CommandException("%s: \"%s\": expected HOST:PORT, http://HOST:PORT, https://HOST:PORT or unix:///PATH"
                .formatted(CONNECT_FAILED, GoUrl.withoutPassword(text)));
    }

    public JsonNode getJson(String errorPrefix, String path) {
        return getJson(errorPrefix, path, new UrlQuery());
    }

    public JsonNode getJson(String errorPrefix, String path, UrlQuery urlQuery) {
        try {
            return Json.tree(call(errorPrefix, "GET", path, urlQuery).body());
        } catch (UncheckedIOException e) {
            throw new CommandException(errorPrefix + ": " + e.getMessage());
        }
    }

    /** Sends a GET request, and {@linkplain #decode decodes} the response. */
    public <T> T get(String errorPrefix, String path, Class<T> type) {
        return decode(getJson(errorPrefix, path), type);
    }

    /**
     * Converts a response to a record or an array of records. Unknown fields are ignored, so that the responses of
     * Consul and of newer agents can be read.
     *
     * @throws CommandException if the response is null or a field has the wrong type
     */
    public static <T> T decode(JsonNode response, Class<T> type) {
        return decode(Json.write(response), type);
    }

    public static <T> T decode(byte[] response, Class<T> type) {
        try {
            return Json.read(response, type);
        } catch (UncheckedIOException e) {
            throw new CommandException("Error decoding the agent's response: " + e.getMessage());
        }
    }

    /**
     * Sends a GET request and prints the response. With {@code -format=json}, the response is printed with all its
     * fields. Otherwise it is decoded and passed to {@code formatter}.
     */
    public <T> void show(String errorPrefix, String path, Class<T> type, Consumer<T> formatter) {
        show(errorPrefix, path, "", type, formatter);
    }

    /** Prints a response like the other overload, but limits the JSON output to the part at a JSON pointer. */
    public <T> void show(String errorPrefix, String path, String jsonPointer, Class<T> type, Consumer<T> formatter) {
        JsonNode response = getJson(errorPrefix, path);
        if (flags.isJson()) {
            terminal.printJson(response.at(jsonPointer));
        } else {
            formatter.accept(decode(response, type));
        }
    }

    /** Returns whether a conditional write, such as a check-and-set, took effect. The status is 200 either way. */
    public static boolean wasApplied(Response response) {
        return response.text().contains("true");
    }

    public Response putJson(String errorPrefix, String path, Object body) {
        return call(errorPrefix, "PUT", path, new UrlQuery(), Json.write(body));
    }

    /** Sends a request without a body, and fails unless the status is 200. */
    public Response call(String errorPrefix, String method, String path, UrlQuery urlQuery) {
        return call(errorPrefix, method, path, urlQuery, new byte[0]);
    }

    /** Sends a request, and fails unless the status is 200. */
    public Response call(String errorPrefix, String method, String path, UrlQuery urlQuery, byte[] body) {
        return requireOk(errorPrefix, send(errorPrefix, method, path, urlQuery, body));
    }

    /** Sends a request and returns the response regardless of its status. */
    public Response send(String errorPrefix, String method, String path, UrlQuery urlQuery, byte[] body) {
        return send(errorPrefix, method, path, urlQuery, body, REQUEST_TIMEOUT);
    }

    public Response send(
            String errorPrefix, String method, String path, UrlQuery urlQuery, byte[] body, Duration timeout) {
        Exchange sent = (to, target) -> to.send(method, target, body, timeout);
        return exchange(errorPrefix, method, path, urlQuery, sent);
    }

    /** Streams the response body to {@code to} if the status is 200. Returns the response regardless of its status. */
    public Response download(String errorPrefix, String path, UrlQuery urlQuery, OutputStream to) {
        return exchange(errorPrefix, "GET", path, urlQuery, (from, target) -> from.download(target, to));
    }

    /**
     * Streams the response body to {@code to} until the agent ends the response. There is no read timeout. Fails unless
     * the status is 200.
     */
    public Response follow(String errorPrefix, String path, UrlQuery urlQuery, OutputStream to) {
        Exchange followed = (from, target) -> from.follow(target, to);
        return requireOk(errorPrefix, exchange(errorPrefix, "GET", path, urlQuery, followed));
    }

    /** Uploads a file with PUT, and fails unless the status is 200. */
    public Response upload(String errorPrefix, String path, Path file) {
        Exchange uploaded = (to, target) -> to.upload(target, file);
        return requireOk(errorPrefix, exchange(errorPrefix, "PUT", path, new UrlQuery(), uploaded));
    }

    private interface Exchange {
        Response with(RegistryClient client, String target) throws IOException, InterruptedException;
    }

    private Response exchange(String errorPrefix, String method, String path, UrlQuery urlQuery, Exchange exchange) {
        // The agent rejects a request that is both stale and consistent.
        boolean isStale = flags.isOn("stale") && !urlQuery.has("consistent");
        urlQuery.addIfNotEmpty("dc", flags.get("datacenter")).addIf(isStale, "stale", "");
        String target = path + urlQuery.encoded();
        RegistryClient agent = client();
        try {
            return exchange.with(agent, target);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandException("interrupted");
        } catch (IOException e) {
            String verb = method.charAt(0) + method.substring(1).toLowerCase(Locale.ROOT);
            URI to = agent.agent();
            String cause = reason(e, to) + (e instanceof ConnectException ? CONNECTION_REFUSED_HINT : "");
            throw new CommandException("%s: %s \"%s%s\": %s".formatted(errorPrefix, verb, to, target, cause));
        }
    }

    /** Returns the health summary, or empty if it is unavailable. */
    private Optional<HealthSummary> summary() {
        return getForHint("/v1/health/summary", HealthSummary.class);
    }

    /** Reads data that only adds a hint to the output. Returns empty on any failure or timeout. */
    public <T> Optional<T> getForHint(String path, Class<T> type) {
        try {
            Response response = client().get(path, HINT_TIMEOUT);
            if (response.isOk()) {
                return Optional.of(Json.read(response.body(), type));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (IOException | UncheckedIOException e) {
            // The command works without the hint.
        }
        return Optional.empty();
    }

    /** Prints a warning if ACL filtering may be the reason for an empty result. */
    public void warnIfFiltered() {
        if (!summary().map(HealthSummary::complete).orElse(true)) {
            terminal.printError(FILTERED_WARNING + missingTokenHint());
        }
    }

    /** Returns whether ACLs hid a part of a summary that was requested without a token. */
    public boolean needsToken(HealthSummary summary) {
        return isAnonymous && !summary.complete();
    }

    /** Prints a hint if {@link #needsToken} is true. */
    public void warnIfNeedsToken(HealthSummary summary) {
        if (needsToken(summary)) {
            terminal.printError(FILTERED_WARNING + missingTokenHint());
        }
    }

    private String missingTokenHint() {
        return isAnonymous ? ". No token was sent; set CONSUL_HTTP_TOKEN or use -token." : "";
    }

    /**
     * Returns the response if its status is 200. Otherwise throws a {@code CommandException}, whose message includes
     * advice for common errors.
     */
    public Response requireOk(String errorPrefix, Response response) {
        if (response.status() != 200) {
            throw new CommandException("%s: Unexpected response code: %d (%s)%s"
                    .formatted(errorPrefix, response.status(), response.text(), advice(response)));
        }
        return response;
    }

    private String advice(Response response) {
        if (ErrorTexts.reportsUnknownToken(response.text())) {
            return "\nThe token does not exist. It may have been deleted or may have expired.";
        }
        if (ErrorTexts.namesMissingAclObject(response.text())) {
            return "";
        }
        if (ErrorTexts.reportsEarlierBootstrap(response.text())) {
            return "\nIf the bootstrap token is lost, write the reset index to the file "
                    + "acl-bootstrap-reset in the leader's data directory and try again.";
        }
        if (ErrorTexts.reportsRemoteScriptsDisabled(response.text())) {
            return "\nThat setting lets API clients run commands on the agent's host. Instead, put "
                    + "the file in the agent's configuration directory (-config-dir) and reload the agent.";
        }
        if (response.status() == 403 && isAnonymous) {
            return "\nThis request requires an ACL token" + missingTokenHint();
        }
        if (!ErrorTexts.reportsNoLeader(response.text())) {
            return "";
        }
        return noLeaderReason().map("\n"::concat).orElse("");
    }

    /** Returns why the agent has no leader, or empty if it has one or does not know the reason. */
    public Optional<String> noLeaderReason() {
        return summary()
                .filter(summary -> !summary.leader())
                .flatMap(summary -> summary.problems().stream().findFirst())
                .map(HealthSummary.Problem::describe);
    }

    /**
     * Describes a network failure. Lookup failures, timeouts, refused connections and unexpected end of file use the
     * same text as Go. Other failures keep the exception's message.
     */
    public static String reason(IOException failure, URI agent) {
        if (agent.getScheme().equals("unix") && failure instanceof ConnectException) {
            return String.valueOf(failure.getMessage());
        }
        GoUrl url = GoUrl.parse(agent.toString());
        String host = url.host();
        int port = url.port();
        return switch (failure) {
            case UnknownHostException e -> "dial tcp: lookup %s: no such host".formatted(host);
            case SocketTimeoutException e
            when SystemError.CONNECT_TIMEOUT.matches(e) ->
                "dial tcp %s:%d: i/o timeout".formatted(resolveAddress(host), port);
            case SocketTimeoutException e -> "context deadline exceeded";
            case ConnectException e ->
                "dial tcp %s:%d: connect: connection refused".formatted(resolveAddress(host), port);
            case EOFException e -> "EOF";
            default -> String.valueOf(failure.getMessage());
        };
    }

    private static String resolveAddress(String host) {
        try {
            return IpAddresses.bracketIfV6(InetAddress.getByName(host).getHostAddress());
        } catch (UnknownHostException e) {
            return host;
        }
    }

    @Override
    public void close() {
        if (client != null) {
            client.close();
        }
    }
}
