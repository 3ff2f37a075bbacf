package registry.api;

/** The DNS and load-balancing weights of an instance in the passing and warning states. Both default to 1. */
public record Weights(int passing, int warning) {
    public static final Weights DEFAULT = new Weights(1, 1);

    /**
     * Returns whether {@code passing} is between 1 and 65535 and {@code warning} is between 0 and 65535. The catalog
     * replaces invalid weights with the defaults.
     */
    boolean isValid() {
        return passing >= 1 && warning >= 0 && Math.max(passing, warning) <= 65535;
    }
}
