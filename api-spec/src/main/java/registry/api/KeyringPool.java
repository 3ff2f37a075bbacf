package registry.api;

import java.util.SortedMap;

/** The keys of a gossip pool, each with the number of nodes that have it installed. */
public record KeyringPool(
        boolean wan,
        String datacenter,
        String segment,
        SortedMap<String, Integer> keys,
        SortedMap<String, Integer> primaryKeys,
        int numNodes) {}
