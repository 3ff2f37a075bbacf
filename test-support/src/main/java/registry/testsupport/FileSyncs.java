package registry.testsupport;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedEvent;
import jdk.jfr.consumer.RecordingFile;

/**
 * Observes with JDK Flight Recorder which files this JVM writes, and which files and directories it syncs with
 * {@code FileChannel.force}. Native code, such as RocksDB, is not observed.
 */
public final class FileSyncs {
    private static final String WRITE_EVENT = "jdk.FileWrite";
    private static final String SYNC_EVENT = "jdk.FileForce";

    /** The code to observe. */
    public interface Action {
        void run() throws Exception;
    }

    private FileSyncs() {}

    /**
     * Runs an action, and returns the writes and syncs that any thread performed meanwhile.
     *
     * @param root the absolute path of the directory to observe
     * @return the operations in order, such as {@code "write a/file"} and {@code "sync a"}. Paths are relative to the
     *     root, which itself is {@code "."}. Consecutive writes to a file count as one.
     */
    public static List<String> during(Path root, Action action) throws Exception {
        var operations = new ArrayList<String>();
        for (RecordedEvent event : events(action)) {
            String path = event.getString("path");
            if (path == null || !Path.of(path).startsWith(root)) {
                continue;
            }
            String name = root.relativize(Path.of(path)).toString();
            String write = "write " + name;
            if (event.getEventType().getName().equals(SYNC_EVENT)) {
                operations.add("sync " + (name.isEmpty() ? "." : name));
            } else if (operations.isEmpty() || !operations.getLast().equals(write)) {
                operations.add(write);
            }
        }
        return operations;
    }

    private static List<RecordedEvent> events(Action action) throws Exception {
        try (var recording = new Recording()) {
            recording.enable(WRITE_EVENT).withoutThreshold().withoutStackTrace();
            recording.enable(SYNC_EVENT).withoutThreshold().withoutStackTrace();
            recording.start();
            action.run();
            recording.stop();
            return read(recording);
        }
    }

    private static List<RecordedEvent> read(Recording recording) throws IOException {
        Path dump = Files.createTempFile("file-syncs", ".jfr");
        try {
            recording.dump(dump);
            return RecordingFile.readAllEvents(dump).stream()
                    .filter(event -> List.of(WRITE_EVENT, SYNC_EVENT)
                            .contains(event.getEventType().getName()))
                    .sorted(Comparator.comparing(RecordedEvent::getStartTime))
                    .toList();
        } finally {
            Files.delete(dump);
        }
    }
}
