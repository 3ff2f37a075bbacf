package registry.server.faults;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.ToIntFunction;
import registry.common.identity.MembershipView;
import registry.server.StubMembership;

/** An in-process replacement for gossip that shares the state and metadata of each server with all others. */
final class FakeGossip {
    private record MemberEntry(MembershipView.State state, SortedMap<String, String> metadata) {}

    private final Map<String, MemberEntry> entries = new ConcurrentHashMap<>();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    /** Sets the state that all members see for a server. */
    void setState(String server, MembershipView.State state) {
        entries.compute(server, (name, last) -> new MemberEntry(state, last == null ? new TreeMap<>() : last.metadata));
        notifyListeners();
    }

    private void notifyListeners() {
        listeners.forEach(Runnable::run);
    }

    /**
     * Returns the membership view of one server.
     *
     * @param ports returns the RPC port of each server
     */
    View viewOf(String server, ToIntFunction<String> ports) {
        return new View(server, ports);
    }

    final class View extends StubMembership {
        private final String self;
        private final ToIntFunction<String> ports;

        View(String self, ToIntFunction<String> ports) {
            this.self = self;
            this.ports = ports;
        }

        @Override
        public List<Peer> all() {
            List<Peer> peers = new ArrayList<>();
            entries.forEach((name, entry) -> peers.add(new Peer(
                    "id-" + name,
                    name,
                    "127.0.0.1",
                    true,
                    ports.applyAsInt(name),
                    entry.state,
                    new TreeMap<>(),
                    entry.metadata)));
            return peers;
        }

        @Override
        public void onChange(Runnable listener) {
            listeners.add(listener);
        }

        void publish(SortedMap<String, String> metadata) {
            entries.compute(
                    self,
                    (name, last) -> new MemberEntry(last == null ? State.ALIVE : last.state, new TreeMap<>(metadata)));
            notifyListeners();
        }
    }
}
