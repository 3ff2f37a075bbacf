package registry.agent.http;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Stream;
import registry.agent.EmptyMembership;
import registry.agent.gossip.Membership;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.event.UserEvents;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringReport;
import registry.api.ApiException;
import registry.api.Member;

/** A fake membership for a cluster of one server. */
public final class FakeMembers extends EmptyMembership implements Membership {
    private final Member self = new Member(
            "n1",
            "127.0.0.1",
            8301,
            new TreeMap<>(Map.of(
                    "role",
                    "consul",
                    "dc",
                    "dc1",
                    "id",
                    "11111111-2222-3333-4444-555555555501",
                    "port",
                    "8300",
                    "wan_join_port",
                    "8302")),
            Member.ALIVE,
            1,
            5,
            2,
            2,
            5,
            4);

    /** The report that every keyring operation returns. */
    volatile KeyringReport keyringReport = new KeyringReport(
            1,
            new TreeMap<>(),
            new TreeMap<>(),
            new TreeMap<>(Map.of("n1", "Keyring is empty (encryption not enabled)")));

    /** The keyring operations that were requested. */
    final List<String> keyringRequests = new CopyOnWriteArrayList<>();

    /** The members that are listed after this node. */
    public final List<Member> others = new CopyOnWriteArrayList<>();

    private final UserEvents events = new UserEvents();

    @Override
    public List<Member> members() {
        return Stream.concat(Stream.of(self), others.stream()).toList();
    }

    @Override
    public Member self() {
        return self;
    }

    @Override
    public int join(List<String> addresses) {
        throw ApiException.rejected("1 error occurred:\n\t* Failed to join " + addresses.getFirst() + "\n\n");
    }

    @Override
    public void leave() {}

    @Override
    public void forceLeave(String node, boolean prune) {
        throw ApiException.rejected("agent: No node found with name '" + node + "'");
    }

    @Override
    public List<Peer> all() {
        return List.of();
    }

    @Override
    public void onFatal(Consumer<String> listener) {}

    @Override
    public KeyringReport keyring(KeyringOp op, String key, boolean localOnly) {
        keyringRequests.add(op + " " + key + (localOnly ? " here" : ""));
        return keyringReport;
    }

    @Override
    public void fire(UserEvent event) {
        events.add(event);
    }

    @Override
    public UserEvents events() {
        return events;
    }

    @Override
    public void close() {}
}
