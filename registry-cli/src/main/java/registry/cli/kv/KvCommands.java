package registry.cli.kv;

import static registry.cli.client.AgentConnection.decode;
import static registry.cli.client.AgentConnection.wasApplied;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;
import registry.agent.http.route.UrlCodec;
import registry.api.KvPair;
import registry.api.compat.GoBase64;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Progress;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.StringNode;

/** The {@code registry kv} subcommands. */
public final class KvCommands {
    private static final String KV_PATH = "/v1/kv/";
    private static final String READ_FAILED = "Error querying Consul agent";

    /** The condition of {@code kv put}. */
    private enum WriteMode {
        UNCONDITIONAL,
        CAS,
        ACQUIRE,
        RELEASE;

        static WriteMode of(Flags flags) {
            List<WriteMode> given = Stream.of(CAS, ACQUIRE, RELEASE)
                    .filter(mode -> flags.isOn(mode.flag()))
                    .toList();
            if (given.size() > 1) {
                throw new CommandException("Error! Specify only one of -cas, -acquire and -release");
            }
            return given.isEmpty() ? UNCONDITIONAL : given.getFirst();
        }

        private String flag() {
            return name().toLowerCase(Locale.ROOT);
        }

        boolean needsSession() {
            return this == ACQUIRE || this == RELEASE;
        }
    }

    private KvCommands() {}

    public static void read(Flags flags, Terminal terminal, AgentConnection agent) {
        String key = key(flags.argument());
        boolean keys = flags.isOn("keys");
        boolean recurse = flags.isOn("recurse");
        if (key.isEmpty() && !keys && !recurse) {
            throw new CommandException("Error! Missing KEY argument");
        }
        String separator = flags.get("separator", recurse ? "" : "/");
        var urlQuery = new UrlQuery()
                .addIf(keys, "keys", "")
                .addIf(keys && !separator.isEmpty(), "separator", separator)
                .addIf(recurse && !keys, "recurse", "");
        if (recurse && !keys && !flags.isJson()) {
            var delimiter = new AtomicReference<>("");
            Response response = streamEntries(
                    agent,
                    key,
                    /* complete= */ false,
                    pair -> {
                        boolean isDetailed = flags.isOn("detailed");
                        terminal.out().print(delimiter.getAndSet(isDetailed ? "\n" : ""));
                        String label = isDetailed ? details(pair) : pair.key() + ":";
                        printLabeled(label, pair, flags, terminal);
                    });
            requireEntries(agent, response);
            return;
        }
        JsonNode found = find(agent, key, urlQuery);
        if (found.isEmpty() && !keys && !recurse) {
            throw new CommandException("Error! No key exists at: " + key);
        }
        if (flags.isJson()) {
            terminal.printJson(keys || recurse ? found : found.path(0));
        } else if (keys) {
            found.forEach(name -> terminal.println(name.asString("")));
        } else {
            print(decode(found.path(0), KvPair.class), flags, terminal);
        }
    }

    private static void print(KvPair pair, Flags flags, Terminal terminal) {
        if (flags.isOn("detailed")) {
            printLabeled(details(pair), pair, flags, terminal);
        } else {
            // Write the raw bytes, because the value may be binary.
            terminal.out().writeBytes(encodedValue(pair, flags));
            terminal.println("");
        }
    }

    /** Prints a label and a value. A pipe or file gets the raw bytes, and a terminal safe text. */
    private static void printLabeled(String label, KvPair pair, Flags flags, Terminal terminal) {
        byte[] value = encodedValue(pair, flags);
        if (terminal.isOutTty()) {
            terminal.println(label + new String(value, StandardCharsets.UTF_8));
        } else {
            terminal.out().print(Terminal.printable(label, "\n\t"));
            terminal.out().writeBytes(value);
            terminal.println("");
        }
    }

    private static byte[] encodedValue(KvPair pair, Flags flags) {
        return flags.isOn("base64") ? Base64.getEncoder().encode(value(pair)) : value(pair);
    }

    /** Returns the output of {@code -detailed} up to the value. */
    private static String details(KvPair pair) {
        var textTable = new TextTable(TextTable.WIDE)
                .row("CreateIndex", Long.toString(pair.createIndex()))
                .row("Flags", Long.toUnsignedString(pair.flags()))
                .row("Key", pair.key())
                .row("LockIndex", Long.toString(pair.lockIndex()))
                .row("ModifyIndex", Long.toString(pair.modifyIndex()))
                .row("Session", holder(pair).orElse("-"))
                .row("Value", "");
        // The table strips the padding after the last label.
        int padding = "ModifyIndex".length() - "Value".length() + TextTable.WIDE;
        return textTable.text() + (value(pair).length == 0 ? "" : " ".repeat(padding));
    }

    public static void write(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        List<String> arguments = flags.arguments();
        String key = arguments.isEmpty() ? "" : key(arguments.getFirst());
        if (key.isEmpty()) {
            throw new CommandException("Error! Missing KEY argument");
        }
        if (arguments.size() > 2) {
            throw new CommandException(
                    "Error! Too many arguments (expected 1 or 2, got %d)".formatted(arguments.size()));
        }
        WriteMode mode = WriteMode.of(flags);
        if (mode != WriteMode.CAS && !flags.get("modify-index", "0").equals("0")) {
            terminal.printError("Warning: -modify-index has no effect without -cas");
        }
        String session = flags.get("session");
        if (mode.needsSession() && session.isEmpty()) {
            throw new CommandException("Error! Missing -session (required with -acquire and -release)");
        }
        if (!session.isEmpty() && !mode.needsSession()) {
            terminal.printError("Warning: -session has no effect without -acquire or -release");
        }
        byte[] data = arguments.size() == 2 ? terminal.data(arguments.get(1)) : new byte[0];
        if (flags.isOn("base64")) {
            try {
                data = GoBase64.decode(new String(data, StandardCharsets.ISO_8859_1));
            } catch (IllegalArgumentException e) {
                throw new CommandException("Error! Cannot base 64 decode data: " + e.getMessage());
            }
        }
        var urlQuery = new UrlQuery()
                .addIf(mode == WriteMode.CAS, "cas", flags.get("modify-index", "0"))
                .addIf(mode == WriteMode.ACQUIRE, "acquire", session)
                .addIf(mode == WriteMode.RELEASE, "release", session)
                .addIf(!flags.get("flags", "0").equals("0"), "flags", flags.get("flags"));
        String errorPrefix =
                mode == WriteMode.UNCONDITIONAL ? "Error! Failed writing data" : "Error! Did not write to " + key;
        if (!wasApplied(agent.call(errorPrefix, "PUT", path(key), urlQuery, data))) {
            throw new CommandException(
                    switch (mode) {
                        case UNCONDITIONAL, CAS -> "Error! Did not write to %s: CAS failed".formatted(key);
                        case ACQUIRE -> "Error! Did not acquire lock";
                        case RELEASE -> "Error! Did not release lock";
                    });
        }
        String done = switch (mode) {
            case UNCONDITIONAL, CAS -> "Data written to";
            case ACQUIRE -> "Lock acquired on";
            case RELEASE -> "Lock released on";
        };
        terminal.println("Success! %s: %s".formatted(done, key));
    }

    public static void remove(Flags flags, Terminal terminal, AgentConnection agent) {
        String key = key(flags.argument());
        boolean recurse = flags.isOn("recurse");
        boolean cas = flags.isOn("cas");
        String index = flags.get("modify-index", "0");
        if (key.isEmpty() && !recurse) {
            throw new CommandException("Error! Missing KEY argument");
        }
        if (cas && recurse) {
            throw new CommandException("Cannot specify both -cas and -recurse!");
        }
        if (cas && index.equals("0")) {
            throw new CommandException(
                    "Cannot delete a key that does not exist. Provide a -modify-index greater than than 0.");
        }
        if (!cas && !index.equals("0")) {
            throw new CommandException("Cannot specify -modify-index without -cas!");
        }
        var urlQuery = new UrlQuery().addIf(cas, "cas", index).addIf(recurse, "recurse", "");
        String errorPrefix = "Error! Did not delete %s %s".formatted(recurse ? "prefix" : "key", key);
        Response response = agent.call(errorPrefix, "DELETE", path(key), urlQuery);
        if (cas && !wasApplied(response)) {
            throw new CommandException(errorPrefix + ": CAS failed");
        }
        terminal.println((recurse ? "Success! Deleted keys with prefix: " : "Success! Deleted key: ") + key);
    }

    /** Prints the keys that the token may read, and fails unless it may read the whole prefix. */
    public static void export(Flags flags, Terminal terminal, AgentConnection agent) {
        PrintStream out = terminal.out();
        var count = new AtomicLong();
        Consumer<KvPair> printer = pair -> {
            out.print(count.getAndIncrement() == 0 ? "[\n" : ",\n");
            out.print("\t{\n\t\t\"key\": %s,\n\t\t\"flags\": %s,\n\t\t\"value\": \""
                    .formatted(
                            Terminal.escaped(new StringNode(pair.key()).toString()),
                            Long.toUnsignedString(pair.flags())));
            out.print(Base64.getEncoder().encodeToString(value(pair)) + "\"\n\t}");
        };
        String prefix = key(flags.argument());
        Response whole;
        try (var _ = Progress.startIfOutputRedirected(terminal, () -> "Exported " + count + " keys")) {
            whole = streamEntries(agent, prefix, /* complete= */ true, printer);
            requireEntries(
                    agent,
                    whole.status() == 403 ? streamEntries(agent, prefix, /* complete= */ false, printer) : whole);
        }
        terminal.println(count.get() == 0 ? "[]" : "\n]");
        if (whole.status() == 403) {
            agent.requireOk("Error! The export omits the keys that the token may not read", whole);
        }
    }

    public static void importEntries(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        if (flags.arguments().size() > 1) {
            throw new CommandException("Error! Too many arguments (expected 1, got %d)"
                    .formatted(flags.arguments().size()));
        }
        if (flags.arguments().isEmpty()) {
            throw new CommandException("Error! Missing DATA argument");
        }
        String argument = flags.argument();
        boolean isStdin = argument.equals("-");
        boolean isPipe = argument.startsWith("@") && !Files.isRegularFile(Path.of(argument.substring(1)));
        if (!isStdin && !isPipe) {
            importEntries(flags, terminal, agent, () -> Terminal.open(argument));
            return;
        }
        // Copy a stream to a file, because the import reads the data twice and the data may not fit in memory.
        Path copy = Files.createTempFile("registry-import-", ".json");
        try {
            // Do not use Files.copy, which would recreate the file without its owner-only permissions.
            try (InputStream in = isStdin ? terminal.in() : Terminal.open(argument);
                    OutputStream out = Files.newOutputStream(copy)) {
                in.transferTo(out);
            }
            importEntries(flags, terminal, agent, () -> Files.newInputStream(copy));
        } finally {
            Files.delete(copy);
        }
    }

    /** The input of an import, which can be opened more than once. */
    private interface Source {
        InputStream open() throws IOException;
    }

    /**
     * Imports the entries in two passes. The first pass checks that the whole input is valid, and the second writes the
     * entries.
     */
    private static void importEntries(Flags flags, Terminal terminal, AgentConnection agent, Source source)
            throws IOException {
        var total = new AtomicLong();
        var imported = new AtomicLong();
        try (var _ =
                Progress.startIfOutputRedirected(terminal, () -> "Imported " + imported + " of " + total + " keys")) {
            String prefix = requireNormalized(withTrailingSlash(key(flags.get("prefix"))));
            try (InputStream in = source.open()) {
                KvImportReader.read(in, prefix, _ -> total.incrementAndGet());
            }
            // An export can contain any key, such as "/a" or "a//b".
            agent.useExactPaths();
            try (InputStream in = source.open()) {
                KvImportReader.read(in, prefix, entry -> {
                    importEntry(terminal, agent, entry);
                    imported.incrementAndGet();
                });
            }
        }
    }

    private static void importEntry(Terminal terminal, AgentConnection agent, KvImportReader.Entry entry) {
        String flags = Long.toUnsignedString(entry.flags());
        String errorPrefix = "Error! Failed writing data for key " + entry.key();
        if (entry.key().contains("\0")) {
            // No path may contain this character, but a transaction can write such a key.
            var set = Map.of("Verb", "set", "Key", entry.key(), "Flags", new BigInteger(flags), "Value", entry.value());
            agent.putJson(errorPrefix, "/v1/txn", List.of(Map.of("KV", set)));
        } else {
            var urlQuery = new UrlQuery().addIf(entry.flags() != 0, "flags", flags);
            agent.call(errorPrefix, "PUT", UrlQuery.path(KV_PATH, entry.key()), urlQuery, entry.value());
        }
        terminal.println("Imported: " + entry.key());
    }

    /**
     * Streams the entries under a prefix one at a time, because the whole response may not fit in memory.
     *
     * @param complete whether the servers deny the request, instead of omitting keys that the token may not read
     */
    private static Response streamEntries(
            AgentConnection agent, String prefix, boolean complete, Consumer<KvPair> pairs) {
        return agent.download(
                READ_FAILED,
                path(prefix),
                new UrlQuery().add("recurse", "").addIf(complete, "complete", ""),
                new JsonArraySplitter(json -> pairs.accept(decode(json, KvPair.class))));
    }

    /** Fails unless a response has entries, or reports that there are none. */
    private static void requireEntries(AgentConnection agent, Response response) {
        if (response.status() != 404) {
            agent.requireOk(READ_FAILED, response);
        }
    }

    /** Returns the entries or keys that match a query, or an empty array if there are none. */
    static JsonNode find(AgentConnection agent, String key, UrlQuery urlQuery) {
        Response response = agent.send(READ_FAILED, "GET", path(key), urlQuery, new byte[0]);
        return response.status() == 404
                ? JsonNodeFactory.instance.arrayNode()
                : Json.tree(agent.requireOk(READ_FAILED, response).body());
    }

    /** Removes the leading slash, if any, from a key given by the user. */
    public static String key(String input) {
        return input.startsWith("/") ? input.substring(1) : input;
    }

    /** Appends a slash to a prefix unless it is empty or already ends with one. */
    public static String withTrailingSlash(String prefix) {
        return prefix.isEmpty() || prefix.endsWith("/") ? prefix : prefix + "/";
    }

    /** Returns the API path of a {@linkplain #requireNormalized normalized} key. */
    public static String path(String key) {
        return UrlQuery.path(KV_PATH, requireNormalized(key));
    }

    /**
     * Returns a key or prefix unchanged.
     *
     * @throws CommandException if the agent would redirect its path to that of another key
     */
    public static String requireNormalized(String key) {
        String normalized = UrlCodec.clean("/" + key).substring(1);
        if (!normalized.equals(key)) {
            throw new CommandException(
                    "Error! Key \"%s\" has an empty, \".\" or \"..\" segment. The normalized key is \"%s\"."
                            .formatted(key, normalized));
        }
        return key;
    }

    /** Returns the value of an entry. A null value is returned as an empty array. */
    public static byte[] value(KvPair pair) {
        return Objects.requireNonNullElse(pair.value(), new byte[0]);
    }

    /** Returns the ID of the session that has locked an entry. */
    public static Optional<String> holder(KvPair pair) {
        return Optional.ofNullable(pair.session()).filter(id -> !id.isEmpty());
    }
}
