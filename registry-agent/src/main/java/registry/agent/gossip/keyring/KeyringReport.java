package registry.agent.gossip.keyring;

import java.util.SortedMap;

/**
 * The combined result of a keyring operation across members.
 *
 * @param nodes the number of members that were expected to respond, including this node
 * @param keys for each key, the number of members that have it installed
 * @param primaryKeys for each key, the number of members that use it as their primary key
 * @param errors the error messages by node name
 */
public record KeyringReport(
        int nodes,
        SortedMap<String, Integer> keys,
        SortedMap<String, Integer> primaryKeys,
        SortedMap<String, String> errors) {}
