package registry.haproxy.catalog;

/**
 * An instance that HAProxy should serve.
 *
 * @param weight the registered weight, or HAProxy's weight (0 to 256) once {@link ServerWeights}
 *     has converted it
 * @param draining whether the instance finishes its requests and receives no new ones
 * @param name {@code node/id} as registered, made printable; for display only
 * @param subset the position of the instance's subset in the service's {@code split}, starting at
 *     1, or {@link #NO_SUBSET}
 */
public record DesiredServer(
        Endpoint endpoint, int weight, boolean draining, String name, int subset) {
    static final int NO_SUBSET = 0;

    public DesiredServer(Endpoint endpoint, int weight, boolean draining, String name) {
        this(endpoint, weight, draining, name, NO_SUBSET);
    }

    public boolean takesRequests() {
        return !draining && weight > 0;
    }

    DesiredServer withWeight(int newWeight) {
        return new DesiredServer(endpoint, newWeight, draining, name, subset);
    }
}
