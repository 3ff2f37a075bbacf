package registry.cli.cluster;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SortedSet;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import registry.api.HealthCheck;
import registry.api.compat.ConsulVersion;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Progress;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.consul.ConsulAgentStateReader;
import registry.consul.ConsulExport;
import registry.consul.ConsulState;
import registry.consul.SnapshotMeta;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.raft.SnapshotFile;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import registry.server.state.StateCodec;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The {@code registry snapshot} subcommands and {@code registry import}. */
public final class SnapshotCommands {
    private static final String SAVE_FAILED = "Error saving snapshot";
    private static final String RESTORE_FAILED = "Error restoring snapshot";
    private static final String IMPORT_FAILED = "Error importing";
    private static final List<String> SUFFIX_NAMES = List.of("version", "dc", "node", "status");

    private enum RegistrationKind {
        SERVICE,
        CHECK;

        /** Returns the name used in messages and API paths. */
        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private SnapshotCommands() {}

    public static void save(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        Path file = withSuffixes(file(flags), flags, terminal, agent);
        String format = flags.get("format", "registry");
        if (!format.equals("registry") && !format.equals("consul")) {
            throw new CommandException("Invalid -format \"%s\", expected registry or consul".formatted(format));
        }
        Path partial = Path.of(file + ".unverified");
        long index;
        List<String> warnings = List.of();
        try (var _ = Progress.start(
                terminal, () -> "Saving snapshot: " + size(partial.toFile().length()))) {
            try (OutputStream out = new BufferedOutputStream(PrivateFiles.create(partial))) {
                Response response = agent.download(SAVE_FAILED, "/v1/snapshot", new UrlQuery(), out);
                agent.requireOk(SAVE_FAILED, response);
            }
            try (InputStream in = Files.newInputStream(partial)) {
                index = SnapshotArchive.inspect(in).info().index();
            } catch (IOException e) {
                throw new CommandException("Error verifying snapshot file: " + DurableFiles.explain(e));
            }
            if (format.equals("consul")) {
                warnings = convertToConsulFormat(partial);
            }
            DurableFiles.rename(partial, file);
        } catch (IOException e) {
            throw new CommandException("Error writing snapshot file: " + DurableFiles.explain(e));
        } finally {
            Files.deleteIfExists(partial);
        }
        warnings.forEach(warning -> terminal.printError("Warning: " + warning));
        terminal.println("Saved and verified snapshot to index " + index);
    }

    /** Inserts the values that {@code -append-filename} names before the file's extension. */
    private static Path withSuffixes(Path file, Flags flags, Terminal terminal, AgentConnection agent) {
        List<String> names = List.of(flags.get("append-filename").split(",", -1));
        for (String name : names) {
            if (!name.isEmpty() && !SUFFIX_NAMES.contains(name)) {
                terminal.printError("Warning: ignoring \"%s\" in -append-filename, expected one of %s"
                        .formatted(name, String.join(", ", SUFFIX_NAMES)));
            }
        }
        String suffix = names.contains("version") ? "-" + ConsulVersion.TEXT : "";
        if (names.contains("dc") || names.contains("node") || names.contains("status")) {
            JsonNode self = agent.getJson(SAVE_FAILED, "/v1/agent/self");
            if (names.contains("dc")) {
                suffix += "-" + self.at("/Config/Datacenter").asString("");
            }
            if (names.contains("node")) {
                suffix += "-" + self.at("/Config/NodeName").asString("");
            }
            JsonNode isLeader = self.at("/Stats/consul/leader");
            if (names.contains("status") && !isLeader.isMissingNode()) {
                suffix += isLeader.asBoolean() ? "-leader" : "-follower";
            }
        }
        return Path.of(file.toString().replaceFirst("(\\.[^./]*)?$", Matcher.quoteReplacement(suffix) + "$0"));
    }

    private static List<String> convertToConsulFormat(Path file) throws IOException {
        List<String> warnings;
        Path translated = Path.of(file + ".consul");
        try {
            try (InputStream in = DurableFiles.open(file)) {
                warnings = ConsulExport.write(in, translated);
            }
            ConsulState.open(translated);
            Files.move(translated, file, StandardCopyOption.REPLACE_EXISTING);
            return warnings;
        } finally {
            Files.deleteIfExists(translated);
        }
    }

    public static void restore(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        Path file = inputFileOrCopy(flags);
        // This route needs no permission, and fails if ACLs are disabled.
        if (agent.send(RESTORE_FAILED, "GET", "/v1/acl/replication", new UrlQuery(), new byte[0])
                .isOk()) {
            terminal.printError("Warning: A restore deletes the ACL tokens that were created after the snapshot, "
                    + "and revives those that were revoked since. This also applies to every "
                    + "datacenter that replicates ACLs from this one.");
        }
        String report = "";
        try (var _ = Progress.start(terminal, () -> "Restoring snapshot")) {
            if (SnapshotFile.isSnapshotFile(file)) {
                upload(agent, out -> convert(file, out));
            } else {
                report = restore(agent, file, flags);
            }
        }
        terminal.println("Restored snapshot");
        if (!report.isEmpty()) {
            terminal.println(report);
        }
    }

    /**
     * Restores a snapshot archive or the data directory of a Consul server.
     *
     * @return the import report for Consul data, or "" for a registry snapshot
     */
    private static String restore(AgentConnection agent, Path from, Flags flags) {
        return Files.isDirectory(from)
                ? restoreDirectory(agent, from, flags.get("datacenter"))
                : agent.upload(RESTORE_FAILED, "/v1/snapshot", from).text().strip();
    }

    private static String restoreDirectory(AgentConnection agent, Path directory, String selectedDatacenter) {
        try {
            if (!ConsulState.isAt(directory)) {
                throw new CommandException(
                        "%s: %s is not the data directory of a Consul server".formatted(RESTORE_FAILED, directory));
            }
            // The agent lists its own datacenter first.
            String datacenter = selectedDatacenter.isEmpty()
                    ? agent.getJson(RESTORE_FAILED, "/v1/catalog/datacenters")
                            .path(0)
                            .asString("")
                    : selectedDatacenter;
            ConsulState.Imported imported = ConsulState.open(directory).convert(datacenter);
            upload(agent, imported::writeTo);
            return imported.report().text();
        } catch (IOException e) {
            throw new CommandException(RESTORE_FAILED + ": " + DurableFiles.explain(e));
        }
    }

    /**
     * Converts a server's internal Raft snapshot to a snapshot archive. The internal snapshot has a different format
     * and contains additional data.
     */
    private static void convert(Path raftSnapshot, OutputStream out) throws IOException {
        State state;
        try (InputStream in = SnapshotFile.openVerified(raftSnapshot)) {
            state = new StateCodec(Fsm.TABLES).read(in, Features.SUPPORTED_LEVEL);
        }
        String id = raftSnapshot.getFileName().toString();
        var info = new ArchiveInfo(id, state.index(), 0, SnapshotArchive.VERSION, "", "", "");
        SnapshotArchive.write(info, state, Fsm.TABLES, out);
    }

    private interface Archive {
        void writeTo(OutputStream out) throws IOException;
    }

    private static void upload(AgentConnection agent, Archive archive) throws IOException {
        agent.upload(RESTORE_FAILED, "/v1/snapshot", writeTemporaryFile(archive));
    }

    /** Returns a file that only this user can read. It is deleted when the process exits, also after Ctrl+C. */
    private static Path writeTemporaryFile(Archive archive) throws IOException {
        Path file = Files.createTempFile("registry-restore-", ".snap");
        file.toFile().deleteOnExit();
        try (var out = new BufferedOutputStream(Files.newOutputStream(file, StandardOpenOption.WRITE))) {
            archive.writeTo(out);
        }
        return file;
    }

    public static void decode(Flags flags, Terminal terminal, AgentConnection agent) {
        Path file = inputFileOrCopy(flags);
        Consumer<JsonNode> lines = line -> terminal.out().print(Terminal.escaped(line.toString()) + "\n");
        try {
            if (ConsulState.isAt(file)) {
                ConsulState.open(file).decode(lines);
            } else {
                try (InputStream in = DurableFiles.open(file)) {
                    ConsulExport.decode(in, lines);
                }
            }
        } catch (IOException e) {
            throw new CommandException("Error reading snapshot: " + DurableFiles.explain(e));
        }
    }

    public static void inspect(Flags flags, Terminal terminal, AgentConnection agent) {
        Path file = inputFileOrCopy(flags);
        ObjectNode header;
        List<StateCodec.Size> sizes;
        Map<String, SortedSet<String>> meshServices = Map.of();
        try {
            if (ConsulState.isAt(file)) {
                // For a data directory, the index and term are those of the last log entry.
                ConsulState state = ConsulState.open(file);
                SnapshotMeta meta = state.meta();
                sizes = state.sizes();
                meshServices = state.meshServices();
                long size = Files.isDirectory(file)
                        ? sizes.stream().mapToLong(StateCodec.Size::bytes).sum()
                        : Files.size(file);
                header = header(meta.id(), size, meta.index(), meta.term(), meta.version())
                        .put("MadeBy", "Consul");
            } else {
                try (InputStream in = DurableFiles.open(file)) {
                    SnapshotArchive.Contents contents =
                            SnapshotArchive.verify(in, Fsm.TABLES, Features.SUPPORTED_LEVEL);
                    ArchiveInfo info = contents.info();
                    sizes = contents.tables();
                    header = header(info.id(), Files.size(file), info.index(), info.term(), info.version())
                            .put("Cluster", info.clusterId());
                }
            }
        } catch (IOException e) {
            throw new CommandException("Error reading snapshot: " + DurableFiles.explain(e));
        }
        printSummary(header, sizes, flags, terminal);
        if (!meshServices.isEmpty()) {
            terminal.printError(
                    "\nWarning: these proxies and gateways will not work, because registry has no service mesh:");
            meshServices.forEach((kind, names) -> terminal.printError("  " + kind + ": " + String.join(", ", names)));
            terminal.printError("Take their services out of the mesh before you migrate.");
        }
    }

    private static void printSummary(ObjectNode header, List<StateCodec.Size> sizes, Flags flags, Terminal terminal) {
        List<StateCodec.Size> tables = sizes.stream()
                .filter(table -> table.rows() > 0)
                .sorted(Comparator.comparingLong(StateCodec.Size::bytes).reversed())
                .toList();
        long totalSize = tables.stream().mapToLong(StateCodec.Size::bytes).sum();
        if (flags.isJson()) {
            ObjectNode json = Json.mapper().createObjectNode().set("Meta", header);
            ArrayNode stats = json.putArray("Stats");
            tables.forEach(table -> stats.addObject()
                    .put("Name", table.table())
                    .put("Sum", table.bytes())
                    .put("Count", table.rows()));
            terminal.printJson(json.put("TotalSize", totalSize));
            return;
        }
        var headerText = new TextTable(TextTable.WIDE);
        header.forEachEntry(
                (name, value) -> headerText.row(name.equals("MadeBy") ? "Made by" : name, value.asString("")));
        var statsText =
                new TextTable(TextTable.WIDE).row(" Type", "Count", "Size").row(" ----", "----", "----");
        tables.forEach(
                table -> statsText.row(" " + table.table(), Integer.toString(table.rows()), size(table.bytes())));
        statsText.row(" ----", "----", "----").row(" Total", "", size(totalSize));
        terminal.println(headerText.text() + "\n\n\n" + statsText.text());
    }

    private static ObjectNode header(String id, long size, long index, long term, int version) {
        return Json.mapper()
                .createObjectNode()
                .put("ID", id)
                .put("Size", size)
                .put("Index", index)
                .put("Term", term)
                .put("Version", version);
    }

    /** Formats a size as Consul does, such as 1.5KB. */
    private static String size(long bytes) {
        if (bytes < 1024) {
            return bytes + "B";
        }
        double value = bytes;
        String unit = "";
        for (String next : new String[] {"KB", "MB", "GB", "TB"}) {
            if (value < 1024) {
                break;
            }
            value /= 1024;
            unit = next;
        }
        return String.format(Locale.ROOT, "%.1f%s", value, unit).replace(".0", "");
    }

    /** Returns the required FILE argument. */
    private static Path file(Flags flags) {
        if (flags.arguments().isEmpty()) {
            throw new CommandException("Missing FILE argument");
        }
        return Path.of(flags.argument());
    }

    /** Returns the FILE argument, or a temporary copy if it is a pipe, which has no size and can be read only once. */
    private static Path inputFileOrCopy(Flags flags) {
        Path file = file(flags);
        if (!Files.exists(file)) {
            throw new CommandException(
                    "Error opening snapshot file: open %s: no such file or directory".formatted(file));
        }
        if (Files.isRegularFile(file) || Files.isDirectory(file)) {
            return file;
        }
        try (InputStream in = Files.newInputStream(file)) {
            return writeTemporaryFile(in::transferTo);
        } catch (IOException e) {
            throw new CommandException(
                    "Error copying %s to a temporary file: %s".formatted(file, DurableFiles.explain(e)));
        }
    }

    /** Runs {@code registry import}, which imports a Consul snapshot or data directory. */
    public static void importAll(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        Path path = inputFileOrCopy(flags);
        boolean hasState = ConsulState.isAt(path);
        if (!hasState && !ConsulAgentStateReader.existsIn(path)) {
            throw new CommandException("%s: no Consul data found in %s".formatted(IMPORT_FAILED, file(flags)));
        }
        if (hasState) {
            String report;
            try (var _ = Progress.start(terminal, () -> "Importing Consul data")) {
                report = restore(agent, path, flags);
            }
            terminal.println(report);
        }
        if (Files.isDirectory(path)) {
            ConsulAgentStateReader files = ConsulAgentStateReader.read(path, Instant.now());
            int registered = register(terminal, agent, RegistrationKind.SERVICE, files.services())
                    + register(terminal, agent, RegistrationKind.CHECK, files.checks());
            files.unreadable().forEach(file -> terminal.printError("Skipped: " + file));
            boolean isEmpty = files.services().isEmpty()
                    && files.checks().isEmpty()
                    && files.unreadable().isEmpty();
            if (!hasState && registered == 0 && !isEmpty) {
                throw new CommandException(IMPORT_FAILED + ": every service and check in " + path + " was skipped");
            }
        }
    }

    /** Returns the number of registrations that the agent accepted. */
    private static int register(
            Terminal terminal, AgentConnection agent, RegistrationKind kind, List<ObjectNode> bodies) {
        int registered = 0;
        for (ObjectNode body : bodies) {
            try {
                if (kind == RegistrationKind.CHECK
                        && HealthCheck.isMaintenance(body.path("ID").asString(""))) {
                    enableMaintenance(agent, body);
                } else {
                    agent.putJson(IMPORT_FAILED, "/v1/agent/%s/register".formatted(kind), body);
                }
                registered++;
            } catch (CommandException e) {
                terminal.printError(
                        "Skipped: %s %s: %s".formatted(kind, body.path("ID").asString(""), e.text()));
            }
        }
        terminal.println("Registered %ss: %d".formatted(kind, registered));
        return registered;
    }

    private static void enableMaintenance(AgentConnection agent, JsonNode check) {
        String service = check.path("ServiceID").asString("");
        agent.call(
                IMPORT_FAILED,
                "PUT",
                service.isEmpty() ? "/v1/agent/maintenance" : UrlQuery.path("/v1/agent/service/maintenance/", service),
                new UrlQuery()
                        .add("enable", "true")
                        .addIfNotEmpty("reason", check.path("Notes").asString("")));
    }
}
