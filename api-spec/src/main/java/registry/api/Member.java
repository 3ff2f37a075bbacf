package registry.api;

import java.util.SortedMap;

/**
 * A gossip member, as {@code GET /v1/agent/members} returns it in Consul 1.9.8. {@code status} is 0 (none), 1 (alive),
 * 2 (leaving), 3 (left) or 4 (failed).
 */
public record Member(
        String name,
        String addr,
        int port,
        SortedMap<String, String> tags,
        int status,
        int protocolMin,
        int protocolMax,
        int protocolCur,
        int delegateMin,
        int delegateMax,
        int delegateCur) {
    public static final int ALIVE = 1;
    public static final int LEFT = 3;
    public static final int FAILED = 4;
    public static final String WAN_PORT_TAG = "wan_join_port";

    /** Returns a member that reports the protocol versions of Consul 1.9.8. */
    public static Member of(String name, String addr, int port, SortedMap<String, String> tags, int status) {
        return new Member(
                name,
                addr,
                port,
                tags,
                status,
                /* protocolMin= */ 1,
                /* protocolMax= */ 5,
                /* protocolCur= */ 2,
                /* delegateMin= */ 2,
                /* delegateMax= */ 5,
                /* delegateCur= */ 4);
    }

    /** Returns a server's {@code ports.serf_wan}, or 0 for a disabled port or a client agent. */
    public int wanPort() {
        String tag = tags.getOrDefault(WAN_PORT_TAG, "");
        return tag.matches("\\d{1,5}") ? Integer.parseInt(tag) : 0;
    }
}
