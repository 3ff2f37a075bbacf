package registry.agent.http.forward;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequestTarget;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.common.os.DiskIo;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.consul.ConsulState;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotArchive;
import registry.server.snapshot.SnapshotEndpoint;

/** The {@code /v1/snapshot} endpoints, which save and restore the cluster state. Compatible with Consul 1.9.8. */
final class SnapshotRoutes {
    private static final Logger log = LoggerFactory.getLogger(SnapshotRoutes.class);
    private static final String PATH = "/v1/snapshot";

    private final ForwardingHandler forwarder;
    private final String localDatacenter;

    /** The directory for uploaded archives. */
    private final Path dataDir;

    /** Whether temporary files from a previous process have been deleted. */
    @GuardedBy("this")
    private boolean staleFilesDeleted;

    SnapshotRoutes(ForwardingHandler forwarder, AgentConfig config, Path dataDir) {
        this.forwarder = forwarder;
        this.localDatacenter = config.node().datacenter();
        this.dataDir = dataDir;
    }

    void addTo(RouteTable.Builder table) {
        RouteTable.Builder all = table.with(RequiredPermission.SERVERS);
        all.add("GET", PATH, this::save, RouteFlag.READ, RouteFlag.NEVER_BLOCKS);
        all.add("PUT", PATH, this::restore, RouteFlag.UPLOAD);
    }

    private ApiResponse save(ApiRequest request) throws InterruptedException {
        boolean stale = request.query().has("stale");
        var save = ServerRequest.of(SnapshotEndpoint.SAVE, request.credential())
                .with(stale ? Consistency.STALE : Consistency.CONSISTENT)
                .streamed(true);
        ApiResponse response = forwarder.servers(request).call(save);
        return response.withAll(ForwardingHandler.queryHeaders(response));
    }

    private ApiResponse restore(ApiRequest request) throws IOException {
        var restore = new RestoreUploader(forwarder.servers(request), request.credential());
        // Nothing is staged yet, so drop() serves only as a permission check. It denies an
        // unauthorized client before that client uploads the archive.
        restore.drop();
        String selected = RequestTarget.datacenter(request);
        String datacenter = selected.isEmpty() ? localDatacenter : selected;
        Path file = DiskIo.call(this::createUploadFile);
        Optional<String> report;
        try {
            InputStream upload = request.upload();
            DiskIo.run(() -> receive(upload, file));
            report = DiskIo.call(() -> convertConsulSnapshot(file, datacenter));
            restore.checkHeaps(DiskIo.call(() -> verify(file)), DiskIo.call(() -> Files.size(file)));
            try (InputStream in = Files.newInputStream(file)) {
                restore.run(in);
            }
        } finally {
            deleteQuietly(file);
        }
        return report.map(text -> ApiResponse.text(200, text + "\n")).orElse(ApiResponse.empty(200));
    }

    /**
     * If the file is a Consul snapshot, converts it in place and returns the import report. Otherwise leaves the file
     * unchanged and returns empty.
     */
    private static Optional<String> convertConsulSnapshot(Path file, String datacenter) {
        Path translated = Path.of(file + ".translated");
        try {
            if (!ConsulState.isAt(file)) {
                return Optional.empty();
            }
            ConsulState.Imported imported = ConsulState.open(file).convert(datacenter);
            try (var out = new BufferedOutputStream(PrivateFiles.create(translated))) {
                imported.writeTo(out);
            }
            Files.move(translated, file, StandardCopyOption.REPLACE_EXISTING);
            log.info("converted Consul snapshot: {}", imported.report().summary());
            imported.report().warnings().forEach(log::warn);
            return Optional.of(imported.report().text());
        } catch (IOException e) {
            throw ApiException.rejected(DurableFiles.explain(e));
        } finally {
            deleteQuietly(translated);
        }
    }

    private static void deleteQuietly(Path file) {
        try {
            DiskIo.run(() -> Files.deleteIfExists(file));
        } catch (IOException e) {
            log.warn("failed to delete temporary snapshot file: error=\"{}\"", DurableFiles.explain(e));
        }
    }

    /** Creates a temporary file for an upload. The first call deletes files left by a previous process. */
    private synchronized Path createUploadFile() throws IOException {
        if (!staleFilesDeleted) {
            try (DirectoryStream<Path> staleFiles = Files.newDirectoryStream(dataDir, "restore-*.snap*")) {
                for (Path file : staleFiles) {
                    Files.deleteIfExists(file);
                }
            }
            staleFilesDeleted = true;
        }
        return Files.createTempFile(dataDir, "restore-", ".snap");
    }

    private static void receive(InputStream body, Path file) throws IOException {

        try (var out = new BufferedOutputStream(Files.newOutputStream(file))) {
            body.transferTo(out);
        }
    }

    private static SnapshotArchive.Contents verify(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            return SnapshotArchive.inspect(in);
        } catch (IOException e) {
            throw ApiException.rejected(DurableFiles.explain(e));
        }
    }
}
