package registry.consul;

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
import registry.rpc.Consistency;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotEndpoint;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Helpers for reading the test data that was recorded from Consul 1.9.8: snapshots, data directories and HTTP
 * responses. See the README in {@code src/test/resources/consul}.
 */
final class ConsulFiles {
    private static final Path DIRECTORY = Path.of("src/test/resources/consul");

    private ConsulFiles() {}

    static Path archive(String name) {
        return DIRECTORY.resolve(name + ".snap");
    }

    /**
     * Unpacks the recorded data directory with the given name into {@code to}, and returns the path of the unpacked
     * directory.
     */
    static Path dataDir(String name, Path to) throws IOException {
        try (InputStream in = new BufferedInputStream(
                new GZIPInputStream(Files.newInputStream(DIRECTORY.resolve(name + "-data-dir.tar.gz"))))) {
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

    /** Returns the encoded rows of an archive, which are the contents of its {@code state.bin}. */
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

    /** Returns a recorded Consul response, normalized by {@link #comparable}. */
    static JsonNode recordedResponse(String name, String request) throws IOException {
        Path file = DIRECTORY.resolve(name + "-answers").resolve(request + ".json");
        return comparable(Json.tree(Files.readAllBytes(file)));
    }

    /**
     * Normalizes a response in place so that it can be compared with a recorded response. {@code ModifyIndex} is
     * removed, because an import intentionally changes it. {@code Flags} is converted to a double, because the
     * recording stored it with only that precision.
     */
    static JsonNode comparable(JsonNode response) {
        for (JsonNode child : response) {
            comparable(child);
        }
        if (response instanceof ObjectNode row) {
            row.remove("ModifyIndex");
            if (row.has("Flags")) {
                row.put("Flags", row.path("Flags").doubleValue(0));
            }
        }
        return response;
    }

    static ConsulState.Imported convert(Path from) throws IOException {
        return ConsulState.open(from).convert("dc1");
    }

    /** Replaces the server's state with an imported state. */
    static void restore(TestServer test, ConsulState.Imported imported) {
        var out = new ByteArrayOutputStream();
        try {
            imported.writeTo(out);
            new RestoreUploader(test.server, test.credential).run(new ByteArrayInputStream(out.toByteArray()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a snapshot archive of the server's state. */
    static byte[] save(TestServer test) throws IOException, InterruptedException {
        var out = new ByteArrayOutputStream();
        var save = ServerRequest.of(SnapshotEndpoint.SAVE, test.credential).with(Consistency.CONSISTENT);
        test.server.call(save.streamed(true)).writeTo(out);
        return out.toByteArray();
    }
}
