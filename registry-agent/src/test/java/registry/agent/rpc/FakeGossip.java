package registry.agent.rpc;

import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import registry.agent.EmptyMembership;

/** A membership view that the test controls. */
final class FakeGossip extends EmptyMembership {
    final List<Peer> peers = new CopyOnWriteArrayList<>();
    final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    volatile boolean joining;

    void put(String name, int port, State state) {
        peers.removeIf(peer -> peer.name().equals(name));
        peers.add(new Peer(name, name, "127.0.0.1", true, port, state, new TreeMap<>(), new TreeMap<>()));
        listeners.forEach(Runnable::run);
    }

    @Override
    public List<Peer> all() {
        return peers;
    }

    @Override
    public boolean isJoining() {
        return joining;
    }

    @Override
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }
}
