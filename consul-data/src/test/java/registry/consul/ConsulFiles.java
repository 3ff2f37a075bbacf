package registry.consul;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.zip.GZIPInputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;
import registry.api.json.Json;
import registry.server.TestServer;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotEndpoint;

/** What a real Consul 1.9.8 has left behind, for tests; see the README beside the files. */
final class ConsulFiles {
    private static final Path DIRECTORY = Path.of("src/test/resources/consul");

    private ConsulFiles() {}

    static Path archive(String name) {
        return DIRECTORY.resolve(name + ".snap");
    }

    /** Unpacks the data directory into {@code to}. */
    static Path dataDir(String name, Path to) throws IOException {
        try (InputStream in =
                new BufferedInputStream(
                        new GZIPInputStream(
                                Files.newInputStream(
                                        DIRECTORY.resolve(name + "-data-dir.tar.gz"))))) {
            var tar = new TarArchiveInputStream(in);
            for (TarArchiveEntry entry; (entry = tar.getNextEntry()) != null; ) {
                if (entry.isFile()) {
                    Path file = to.resolve(entry.getName());
                    Files.createDirectories(file.getParent());
                    Files.copy(tar, file);
                }
            }
        }
        return to.resolve(name);
    }

    /** The rows in an archive, as they are encoded. */
    static byte[] state(Path archive) throws IOException {
        var state = new ByteArrayOutputStream();
        try (InputStream in = new GZIPInputStream(Files.newInputStream(archive))) {
            var tar = new TarArchiveInputStream(in);
            for (TarArchiveEntry entry; (entry = tar.getNextEntry()) != null; ) {
                if (entry.getName().equals("state.bin")) {
                    tar.transferTo(state);
                }
            }
        }
        return state.toByteArray();
    }

    /** What the Consul answered; its numbers were rounded as floating-point ones. */
    static JsonNode answer(String name, String question) throws IOException {
        Path file = DIRECTORY.resolve(name + "-answers").resolve(question + ".json");
        return comparable(Json.tree(Files.readAllBytes(file)));
    }

    /** Without what an import changes on purpose: where in the log a row was last changed. */
    static JsonNode comparable(JsonNode answer) {
        for (JsonNode each : answer) {
            comparable(each);
        }
        if (answer instanceof ObjectNode row) {
            row.remove("ModifyIndex");
            if (row.has("Flags")) {
                row.put("Flags", row.path("Flags").doubleValue());
            }
        }
        return answer;
    }

    static ConsulState.Imported convert(Path from) throws IOException {
        return ConsulState.open(from).convert("dc1");
    }

    /** Puts an imported state in the place of the server's. */
    static void restore(TestServer test, ConsulState.Imported imported) {
        var out = new ByteArrayOutputStream();
        try {
            imported.writeTo(out);
            new RestoreUploader(test.server).run(new ByteArrayInputStream(out.toByteArray()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** An archive of the server's state. */
    static byte[] save(TestServer test) throws IOException, InterruptedException {
        var out = new ByteArrayOutputStream();
        test.server.call(SnapshotEndpoint.save()).writeTo(out);
        return out.toByteArray();
    }
}
