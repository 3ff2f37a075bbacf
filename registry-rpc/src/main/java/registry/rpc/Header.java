package registry.rpc;

/** An HTTP response header. */
public record Header(String name, String value) {}
