package registry.cli.lock;

import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.CommandException;
import registry.common.client.UrlQuery;

/**
 * A lock with a limited number of holders. Each contender acquires its own key under the prefix, named after its
 * session ID. The {@code .lock} key lists the holders and is updated with check-and-set. A listed holder is ignored if
 * it no longer holds its contender key.
 *
 * @param prefix the KV prefix, which is empty or ends with a slash
 */
record SemaphoreLock(LockSession session, String prefix, int limit) implements ClusterLock {
    /**
     * The value of the KV {@code Flags} field by which Consul clients recognize semaphore keys. In hexadecimal, the
     * value is 0xe0f69a2baa414de0.
     */
    static final String FLAGS = "16210313421097356768";

    private String lockPath() {
        return KvCommands.path(prefix + LockCommand.LOCK);
    }

    private String contenderPath() {
        return KvCommands.path(prefix + session.id());
    }

    /**
     * The state of the semaphore in the KV store.
     *
     * @param index the index for the next blocking query
     * @param lockIndex the ModifyIndex of the {@code .lock} key, or 0 if that key does not exist
     * @param holders the sessions that are listed in the {@code .lock} key and are also in {@code contenders}
     * @param contenders the sessions that hold a contender key under the prefix
     */
    private record View(long index, long lockIndex, Set<String> holders, Set<String> contenders) {}

    /** The value of the {@code .lock} key, in the format of Consul's clients. */
    private record Content(int limit, Map<String, Boolean> holders) {}

    private View view(long index) {
        LockSession.Pairs read = session.readPrefix(KvCommands.path(prefix), index);
        KvPair lock = null;
        var contenders = new HashSet<String>();
        for (KvPair pair : read.list()) {
            if (pair.key().equals(prefix + LockCommand.LOCK)) {
                lock = pair;
            } else {
                KvCommands.holder(pair).ifPresent(contenders::add);
            }
        }
        if (lock == null) {
            return new View(read.index(), 0, Set.of(), contenders);
        }
        if (!LockSession.hasFlags(lock, FLAGS)) {
            throw new CommandException("Existing key does not match semaphore use");
        }
        Content content = content(lock);
        int storedLimit = content.limit();
        if (storedLimit != limit) {
            throw new CommandException("semaphore limit conflict (lock: %d, local: %d)".formatted(storedLimit, limit));
        }
        var holders = new TreeSet<>(content.holders().keySet());
        holders.retainAll(contenders);
        return new View(read.index(), lock.modifyIndex(), holders, contenders);
    }

    private static Content content(KvPair lock) {
        try {
            return Json.read(KvCommands.value(lock), Content.class);
        } catch (UncheckedIOException e) {
            throw new CommandException("failed to decode lock: " + e.getMessage());
        }
    }

    private boolean write(Set<String> holders, long lockIndex) {
        var content = new Content(limit, holders.stream().collect(Collectors.toMap(id -> id, _ -> true)));
        return session.write(
                lockPath(),
                new UrlQuery().add("cas", Long.toString(lockIndex)).add("flags", FLAGS),
                Json.write(content));
    }

    @Override
    public void acquire(Runnable onBusy) {
        var query = new UrlQuery().add("acquire", session.id()).add("flags", FLAGS);
        if (!session.write(contenderPath(), query, new byte[0])) {
            throw new CommandException("failed to make contender entry");
        }
        long index = 0;
        while (true) {
            View view = view(index);
            if (!view.contenders().contains(session.id())) {
                throw new CommandException("the session was invalidated while waiting for the semaphore");
            }
            index = view.index();
            if (view.holders().size() < limit) {
                var holders = new TreeSet<>(view.holders());
                holders.add(session.id());
                if (write(holders, view.lockIndex())) {
                    return;
                }
                // A slot may still be free, so retry without reporting the lock as busy.
                index = 0;
            } else {
                onBusy.run();
            }
        }
    }

    @Override
    public void awaitLoss() throws InterruptedException {
        session.awaitLockLoss(index -> {
            View view = view(index);
            boolean isHeld = view.holders().contains(session.id());
            return isHeld && !session.hasEnded() ? OptionalLong.of(view.index()) : OptionalLong.empty();
        });
    }

    @Override
    public boolean release() {
        try {
            while (true) {
                View view = view(0);
                var holders = new TreeSet<>(view.holders());
                boolean isHeld = holders.remove(session.id());
                if (!isHeld || write(holders, view.lockIndex())) {
                    return isHeld;
                }
            }
        } finally {
            session.delete(contenderPath(), new UrlQuery());
        }
    }

    @Override
    public boolean cleanUp() {
        View view = view(0);
        return view.contenders().isEmpty()
                && (view.lockIndex() == 0
                        || session.delete(lockPath(), new UrlQuery().add("cas", Long.toString(view.lockIndex()))));
    }
}
