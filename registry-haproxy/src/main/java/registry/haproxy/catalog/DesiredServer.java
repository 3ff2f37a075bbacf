package registry.haproxy.catalog;

/**
 * An instance that HAProxy should serve.
 *
 * @param weight the weight of the instance. This is initially the registered weight. {@link ServerWeights} converts it
 *     to an HAProxy weight from 0 to 256.
 * @param draining whether the instance should finish its current requests and receive no new ones
 * @param name the node name and service ID in the form {@code node/id}, escaped for display
 * @param node the exact name of the node
 * @param subset the 1-based position of the instance's subset in the service's {@code split}, or {@link #NO_SUBSET} if
 *     the instance matches no subset
 * @param isFormerAddress whether the instance's host name no longer resolves to the endpoint; see
 *     {@link HostAddresses#held}
 */
public record DesiredServer(
        Endpoint endpoint,
        int weight,
        boolean draining,
        String name,
        String node,
        int subset,
        boolean isFormerAddress) {
    static final int NO_SUBSET = 0;

    /**
     * Creates an instance whose node is known only from {@code name}, as in {@code last-good.json}. The node's name is
     * wrong if it contains a slash, or was escaped or truncated.
     */
    public DesiredServer(Endpoint endpoint, int weight, boolean draining, String name, int subset) {
        this(endpoint, weight, draining, name, name.split("/", 2)[0], subset, /* isFormerAddress= */ false);
    }

    public DesiredServer(Endpoint endpoint, int weight, boolean draining, String name) {
        this(endpoint, weight, draining, name, NO_SUBSET);
    }

    public boolean takesRequests() {
        return !draining && weight > 0;
    }

    DesiredServer withWeight(int newWeight) {
        return new DesiredServer(endpoint, newWeight, draining, name, node, subset, isFormerAddress);
    }

    DesiredServer asDraining() {
        return new DesiredServer(endpoint, weight, /* draining= */ true, name, node, subset, isFormerAddress);
    }

    DesiredServer asFormerAddress() {
        return new DesiredServer(endpoint, 0, draining, name, node, subset, /* isFormerAddress= */ true);
    }
}
