package registry.api.compat;

/** The Consul version whose behavior the registry implements, and which it reports to clients. */
public final class ConsulVersion {
    public static final String TEXT = "1.9.8";

    private ConsulVersion() {}
}
