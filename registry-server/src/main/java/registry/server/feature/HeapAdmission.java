package registry.server.feature;

import java.util.List;

/** The part of memory admission control that features can query. Thread-safe. */
public interface HeapAdmission {
    /**
     * The heap of one server.
     *
     * @param maxBytes the capacity for live data
     * @param usedBytes the live data
     */
    record Usage(String node, long maxBytes, long usedBytes) {}

    /**
     * The state of the servers' heaps.
     *
     * @param servers the servers whose heap is more than half full, starting with the one that restricts writes the
     *     most
     * @param rejectsNewKeys whether new keys are rejected for lack of memory
     */
    record Pressure(List<Usage> servers, boolean rejectsNewKeys) {}

    /** Returns the state of the heaps, without running a garbage collection. */
    Pressure pressure();

    /**
     * Checks that every server has room for a restore. May run a full garbage collection.
     *
     * @param restoreBytes the heap that the restore needs in addition to the current state
     * @throws registry.api.ApiException if a server's heap is too small
     */
    void checkRestore(long restoreBytes);
}
