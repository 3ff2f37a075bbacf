package registry.server.faults;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.ToIntFunction;
import registry.rpc.membership.MembershipView;

/**
 * An in-process replacement for gossip that shares the state and metadata of each server with all
 * others.
 */
final class FakeGossip {
    private record Told(MembershipView.State state, SortedMap<String, String> facts) {}

    private final Map<String, Told> told = new ConcurrentHashMap<>();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    /** Sets the state that all members see for a server. */
    void state(String server, MembershipView.State state) {
        told.compute(
                server,
                (name, last) -> new Told(state, last == null ? new TreeMap<>() : last.facts));
        tell();
    }

    private void tell() {
        listeners.forEach(Runnable::run);
    }

    /**
     * Returns the membership view of one server.
     *
     * @param ports returns the RPC port of each server
     */
    MembershipView seenBy(String server, ToIntFunction<String> ports) {
        return new View(server, ports);
    }

    private final class View implements MembershipView {
        private final String self;
        private final ToIntFunction<String> ports;

        View(String self, ToIntFunction<String> ports) {
            this.self = self;
            this.ports = ports;
        }

        @Override
        public List<Peer> all() {
            List<Peer> peers = new ArrayList<>();
            told.forEach((name, known) ->
                    peers.add(
                            new Peer(
                                    "id-" + name,
                                    name,
                                    "127.0.0.1",
                                    true,
                                    ports.applyAsInt(name),
                                    known.state,
                                    new TreeMap<>(),
                                    known.facts)));
            return peers;
        }

        @Override
        public void onChange(Runnable listener) {
            listeners.add(listener);
        }

        @Override
        public void publish(SortedMap<String, String> facts) {
            told.compute(
                    self,
                    (name, last) ->
                            new Told(
                                    last == null ? State.ALIVE : last.state, new TreeMap<>(facts)));
            tell();
        }
    }
}
