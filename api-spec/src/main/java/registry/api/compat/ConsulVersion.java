package registry.api.compat;

/** The Consul version that the registry is compatible with and reports to clients. */
public final class ConsulVersion {
    public static final String TEXT = "1.9.8";

    private ConsulVersion() {}
}
