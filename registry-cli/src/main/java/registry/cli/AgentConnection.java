package registry.cli;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.compat.GoBool;
import registry.api.json.Json;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.net.GoUrl;
import registry.common.os.DurableFiles;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * The agent that a command talks to, found as Consul's commands find theirs; failures read as
 * theirs.
 */
final class AgentConnection implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofMinutes(11);

    private static final Duration JUDGED = Duration.ofSeconds(5);
    private static final String CONNECT_FAILED = "Error connecting to Consul agent";
    private static final String NO_AGENT = "\nDoes the agent run? Another address: -http-addr";

    private final Flags flags;
    private final Terminal terminal;
    private @Nullable RegistryClient client;
    private boolean isAnonymous;

    /** Nothing is read or sent yet. */
    AgentConnection(Flags flags, Terminal terminal) {
        this.flags = flags;
        this.terminal = terminal;
    }

    /**
     * For what asks in its own way.
     *
     * @throws CommandException when the options ask for what can't be done
     */
    RegistryClient client() {
        if (client == null) {
            client = connect();
        }
        return client;
    }

    private RegistryClient connect() {
        for (String option : List.of("namespace", "partition")) {
            if (!List.of("", "default").contains(flags.get(option))) {
                throw new CommandException(
                        "-%s=%s: only \"default\" exists".formatted(option, flags.get(option)));
            }
        }
        var headers = new TreeMap<String, String>();
        String token = token();
        if (!token.isEmpty()) {
            headers.put("X-Consul-Token", token);
        }
        String account = terminal.variable("CONSUL_HTTP_AUTH");
        if (!account.isEmpty()) {
            byte[] text =
                    (account.contains(":") ? account : account + ":")
                            .getBytes(StandardCharsets.UTF_8);
            headers.put("Authorization", "Basic " + Base64.getEncoder().encodeToString(text));
        }
        isAnonymous = token.isEmpty();
        return RegistryClient.shortLived(address(), headers, tls());
    }

    private String token() {
        if (!flags.get("token").isEmpty()) {
            return flags.get("token");
        }
        String file = flags.get("token-file", terminal.variable("CONSUL_HTTP_TOKEN_FILE"));
        if (file.isEmpty()) {
            return terminal.variable("CONSUL_HTTP_TOKEN");
        }
        try {
            return Files.readString(Path.of(file)).strip();
        } catch (IOException e) {
            throw new CommandException(
                    "%s: error loading token file %s: %s"
                            .formatted(CONNECT_FAILED, file, DurableFiles.reason(e)));
        }
    }

    private ClientTls tls() {
        TlsFile ca = file("ca-file", "CONSUL_CACERT");
        var files =
                new TlsFiles(
                        ca == null ? file("ca-path", "CONSUL_CAPATH") : ca,
                        file("client-cert", "CONSUL_CLIENT_CERT"),
                        file("client-key", "CONSUL_CLIENT_KEY"));
        if ((files.certificate() == null) != (files.key() == null)) {
            throw new CommandException(
                    CONNECT_FAILED + ": -client-cert and -client-key: each needs the other");
        }
        return new ClientTls(
                files,
                isTrue("CONSUL_HTTP_SSL_VERIFY", true),
                flags.get("tls-server-name", terminal.variable("CONSUL_TLS_SERVER_NAME")),
                new ClientTls.Options(
                        "-ca-file", "-client-cert", "-client-key", "-tls-server-name"));
    }

    private @Nullable TlsFile file(String flag, String variable) {
        boolean isGiven = !flags.get(flag).isEmpty();
        String path = isGiven ? flags.get(flag) : terminal.variable(variable);
        return path.isEmpty() ? null : new TlsFile(isGiven ? "-" + flag : variable, Path.of(path));
    }

    private boolean isTrue(String variable, boolean absent) {
        String text = terminal.variable(variable);
        Boolean value = text.isEmpty() ? Boolean.valueOf(absent) : GoBool.parse(text);
        if (value == null) {
            throw new CommandException(
                    "%s: %s: \"%s\", expected true or false"
                            .formatted(CONNECT_FAILED, variable, text));
        }
        return value;
    }

    private URI address() {
        String variable = terminal.variable("CONSUL_HTTP_ADDR");
        String text = flags.get("http-addr", variable.isEmpty() ? "127.0.0.1:8500" : variable);
        if (text.startsWith("unix://")) {
            return RegistryClient.socket(Path.of(text.substring("unix://".length())));
        }
        // With CONSUL_HTTP_SSL nothing is sent without TLS, also not to an http:// address.
        boolean secure = isTrue("CONSUL_HTTP_SSL", false) || text.startsWith("https://");
        String host = text.replaceFirst("^(https?|tcp)://", "").replaceFirst("/+$", "");
        try {
            GoUrl address = GoUrl.parse((secure ? "https://" : "http://") + host);
            if (!address.authority().isEmpty() && !host.contains("://")) {
                return address.toUri();
            }
        } catch (IllegalArgumentException e) {
            // It is no address either.
        }
        throw new CommandException(
                "%s: \"%s\": expected HOST:PORT, http://HOST:PORT, https://HOST:PORT or unix:///PATH"
                        .formatted(CONNECT_FAILED, text));
    }

    JsonNode getJson(String trouble, String path) {
        return getJson(trouble, path, new UrlQuery());
    }

    JsonNode getJson(String trouble, String path, UrlQuery urlQuery) {
        try {
            return FastJsonParser.read(call(trouble, "GET", path, urlQuery).body());
        } catch (UncheckedIOException e) {
            throw new CommandException(trouble + ": " + e.getMessage());
        }
    }

    /**
     * Shows one answer of the agent, as JSON or as {@code text} writes it.
     *
     * @param path a JSON pointer may follow, as in {@code /v1/agent/self#/Stats}, to a part of it
     */
    void show(String trouble, String path, Consumer<JsonNode> text) {
        String[] parts = path.split("#", 2);
        JsonNode answer = getJson(trouble, parts[0]).at(parts.length < 2 ? "" : parts[1]);
        if (flags.isJson()) {
            terminal.sayJson(answer);
        } else {
            text.accept(answer);
        }
    }

    Response putJson(String trouble, String path, Object body) {
        return call(trouble, "PUT", path, new UrlQuery(), Json.write(body));
    }

    /** Sends a request without a body; whatever is answered but 200 is a failure. */
    Response call(String trouble, String method, String path, UrlQuery urlQuery) {
        return call(trouble, method, path, urlQuery, new byte[0]);
    }

    /**
     * Sends a request; whatever is answered but 200 is a failure.
     *
     * @param trouble what the failure's text begins with
     */
    Response call(String trouble, String method, String path, UrlQuery urlQuery, byte[] body) {
        return ok(trouble, send(trouble, method, path, urlQuery, body));
    }

    /** Any answer is one; only its absence is a failure. */
    Response send(String trouble, String method, String path, UrlQuery urlQuery, byte[] body) {
        return send(trouble, method, path, urlQuery, body, PATIENCE);
    }

    Response send(
            String trouble,
            String method,
            String path,
            UrlQuery urlQuery,
            byte[] body,
            Duration timeout) {
        Exchange sent = (to, target) -> to.send(method, target, body, timeout);
        return exchange(trouble, method, path, urlQuery, sent);
    }

    /** Writes the body of an answer of status 200 to {@code to}; any answer is one. */
    Response download(String trouble, String path, UrlQuery urlQuery, OutputStream to) {
        return exchange(
                trouble, "GET", path, urlQuery, (from, target) -> from.download(target, to));
    }

    /** Writes a body as it comes, until the agent ends it. */
    Response follow(String trouble, String path, UrlQuery urlQuery, OutputStream to) {
        Exchange followed = (from, target) -> from.follow(target, to);
        return ok(trouble, exchange(trouble, "GET", path, urlQuery, followed));
    }

    /** Sends a file; whatever is answered but 200 is a failure. */
    Response upload(String trouble, String path, Path file) {
        Exchange uploaded = (to, target) -> to.upload(target, file);
        return ok(trouble, exchange(trouble, "PUT", path, new UrlQuery(), uploaded));
    }

    private interface Exchange {
        Response with(RegistryClient client, String target)
                throws IOException, InterruptedException;
    }

    private Response exchange(
            String trouble, String method, String path, UrlQuery urlQuery, Exchange exchange) {
        urlQuery.addIfNotEmpty("dc", flags.get("datacenter"))
                .addIf(flags.isOn("stale"), "stale", "");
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
            String why = reason(e, to) + (e instanceof ConnectException ? NO_AGENT : "");
            throw new CommandException(
                    "%s: %s \"%s%s\": %s".formatted(trouble, verb, to, target, why));
        }
    }

    /** What the agent judges; empty when it can't tell. */
    private JsonNode summary() {
        try {
            Response answer = client().get("/v1/health/summary", JUDGED);
            if (answer.isOk()) {
                return FastJsonParser.read(answer.body());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (IOException | UncheckedIOException e) {
            // The command's own request tells what is wrong.
        }
        return Json.mapper().createObjectNode();
    }

    /** Tells, after an empty answer, if the token may be the reason. */
    void explainNothing() {
        if (!summary().path("Complete").asBoolean(true)) {
            terminal.complain("Your token may not see everything" + hint());
        }
    }

    private String hint() {
        return isAnonymous ? " (none was sent): set CONSUL_HTTP_TOKEN, or use -token" : "";
    }

    /** The same answer, or the failure that it stands for, with what to do. */
    Response ok(String trouble, Response answer) {
        if (answer.status() != 200) {
            throw new CommandException(
                    "%s: Unexpected response code: %d (%s)%s"
                            .formatted(trouble, answer.status(), answer.text(), advice(answer)));
        }
        return answer;
    }

    private String advice(Response refusal) {
        if (refusal.text().contains("ACL not found")) {
            return "\nNo token has this secret: it was deleted, or has expired";
        }
        if (refusal.text().contains("reset index")) {
            return "\nIs the first token lost? Write this index into acl-bootstrap-reset in the leader's data directory";
        }
        if (refusal.status() == 403 && isAnonymous) {
            return "\nYour token may not do this" + hint();
        }
        return refusal.text().contains("No cluster leader")
                ? ("\n" + summary().path("Message").asText()).stripTrailing()
                : "";
    }

    /** The reason why there is no answer, with the text of Go's net package. */
    static String reason(IOException trouble, URI agent) {
        if (agent.getScheme().equals("unix") && trouble instanceof ConnectException) {
            return String.valueOf(trouble.getMessage());
        }
        GoUrl url = GoUrl.parse(agent.toString());
        String host = url.host();
        int port = url.port();
        String message = String.valueOf(trouble.getMessage());
        return switch (trouble) {
            case UnknownHostException e -> "dial tcp: lookup %s: no such host".formatted(host);
            case SocketTimeoutException e when message.startsWith("Connect") ->
                    "dial tcp %s:%d: i/o timeout".formatted(literal(host), port);
            case SocketTimeoutException e -> "context deadline exceeded";
            case ConnectException e ->
                    "dial tcp %s:%d: connect: connection refused".formatted(literal(host), port);
            default -> message.contains("end of file") ? "EOF" : message;
        };
    }

    private static String literal(String host) {
        try {
            String address = InetAddress.getByName(host).getHostAddress();
            return address.contains(":") ? "[" + address + "]" : address;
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
