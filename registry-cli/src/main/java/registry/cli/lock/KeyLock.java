package registry.cli.lock;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import registry.api.KvPair;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.CommandException;
import registry.common.client.UrlQuery;

/** An exclusive lock on one KV key. The session that has acquired the key holds the lock. */
record KeyLock(LockSession session, String path) implements ClusterLock {
    /** The value of the KV {@code Flags} field that marks a lock key for Consul clients: 0x2ddccbc058a50c18. */
    static final String FLAGS = "3304740253564472344";

    /** The delay before retrying after a failed attempt to acquire the key, for example during a lock-delay. */
    private static final Duration LOCK_DELAY_POLL_INTERVAL = Duration.ofSeconds(1);

    @Override
    public void acquire(Runnable onBusy) throws InterruptedException {
        long index = 0;
        while (true) {
            LockSession.Pairs read = session.readKey(path, index);
            read.first().ifPresent(KeyLock::requireLockFlags);
            if (holder(read).filter(id -> !id.equals(session.id())).isPresent()) {
                onBusy.run();
                index = read.index();
                continue;
            }
            var query = new UrlQuery().add("acquire", session.id()).add("flags", FLAGS);
            if (session.write(path, query, new byte[0])) {
                return;
            }
            if (session.hasEnded()) {
                throw new CommandException("the session was invalidated while waiting for the lock");
            }
            // Another client acquired the lock first, or a lock-delay is in effect. Poll, because
            // the end of a lock-delay does not wake blocking queries.
            onBusy.run();
            index = 0;
            session.clock().sleep(LOCK_DELAY_POLL_INTERVAL);
        }
    }

    @Override
    public void awaitLoss() throws InterruptedException {
        session.awaitLockLoss(index -> {
            LockSession.Pairs read = session.readKey(path, index);
            boolean isHeld = holder(read).equals(Optional.of(session.id()));
            return isHeld && !session.hasEnded() ? OptionalLong.of(read.index()) : OptionalLong.empty();
        });
    }

    @Override
    public boolean release() {
        return session.write(path, new UrlQuery().add("release", session.id()).add("flags", FLAGS), new byte[0]);
    }

    @Override
    public boolean cleanUp() {
        KvPair pair = session.readKey(path, 0).first().orElse(null);
        if (pair == null) {
            return true;
        }
        requireLockFlags(pair);
        return KvCommands.holder(pair).isEmpty()
                && session.delete(path, new UrlQuery().add("cas", Long.toString(pair.modifyIndex())));
    }

    private static Optional<String> holder(LockSession.Pairs read) {
        return read.first().flatMap(KvCommands::holder);
    }

    private static void requireLockFlags(KvPair pair) {
        if (!LockSession.hasFlags(pair, FLAGS)) {
            throw new CommandException("Existing key does not match lock use");
        }
    }
}
