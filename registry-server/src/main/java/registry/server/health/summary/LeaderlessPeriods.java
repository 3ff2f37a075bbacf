package registry.server.health.summary;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.BackgroundWriter;
import registry.common.os.PrivateFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.server.catalog.CatalogOp;
import registry.server.feature.ServerContext;
import registry.server.raft.ReplicatedLog;

/**
 * Records the periods without a leader in the health history, which has no other entries for them.
 *
 * <p>Every server tracks its last contact with a leader, and a new leader records the period since then. The time
 * survives a power failure as the modification time of an empty file. The Raft log cannot supply it, because an idle
 * cluster appends nothing for days.
 */
final class LeaderlessPeriods implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(LeaderlessPeriods.class);
    private static final String FILE = "last-leader-contact";

    /** Shorter periods are ordinary elections, and are not recorded. */
    private static final Duration MIN_DURATION = Duration.ofSeconds(5);

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);
    private static final Duration SAVE_INTERVAL = Duration.ofSeconds(10);

    private final ServerContext server;
    private final Clock clock;
    private final Path file;
    private final BackgroundWriter writer;
    private final Loop loop;

    /** The wall-clock time of the last contact, or 0 if there has been none. */
    private volatile long contactMillis;

    private volatile long savedMillis;
    private long recordedTerm;

    LeaderlessPeriods(ServerContext server) {
        this.server = server;
        this.clock = server.clock();
        this.file = server.config().dataDir().resolve(FILE);
        this.contactMillis = file.toFile().lastModified();
        this.writer = new BackgroundWriter("leader-contact-file", clock, this::save);
        this.loop = new Loop("leader-contact", clock, _ -> runAsFollower());
    }

    void start() {
        loop.start();
    }

    private Duration runAsFollower() {
        // Read the age first. A new leader's age is 0, which would erase the period's start.
        long ageMillis = server.consensus().lastContactMillis();
        if (!server.consensus().leaderId().equals(Optional.of(server.config().nodeId()))) {
            updateContact(ageMillis);
        }
        return POLL_INTERVAL;
    }

    Duration runAsLeader(long term) {
        long start = contactMillis;
        if (term != recordedTerm && start > 0 && clock.millis() - start >= MIN_DURATION.toMillis()) {
            server.internalProposer().propose(new CatalogOp.RecordLeaderlessPeriod(Instant.ofEpochMilli(start)));
        }
        recordedTerm = term;
        updateContact(server.consensus().lastContactMillis());
        return POLL_INTERVAL;
    }

    private void updateContact(long ageMillis) {
        if (ageMillis == ReplicatedLog.NEVER) {
            return;
        }
        contactMillis = clock.millis() - ageMillis;
        if (Math.abs(contactMillis - savedMillis) >= SAVE_INTERVAL.toMillis()) {
            savedMillis = contactMillis;
            writer.request();
        }
    }

    private void save() {
        try {
            if (!Files.exists(file)) {
                PrivateFiles.create(file).close();
            }
            Files.setLastModifiedTime(file, FileTime.fromMillis(contactMillis));
        } catch (IOException e) {
            // The only effect is that the next outage appears longer or is not recorded.
            log.debug("failed to save time of last leader contact: error=\"{}\"", e.toString());
        }
    }

    @Override
    public void close() {
        loop.close();
        if (savedMillis > 0) {
            writer.request();
        }
        writer.close();
    }
}
