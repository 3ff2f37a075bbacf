package registry.agent.check;

import java.io.IOException;

/** A check that passes if an HTTP/2 server acknowledges a PING frame. */
record H2PingCheck(String h2ping) implements Check {
    @Override
    public CheckResult run(Context context) throws InterruptedException {
        String errorPrefix = "Failed to dial to " + h2ping + ": ";
        try (Http2Connection connection =
                Http2Connection.connect(h2ping, context.definition().h2pingUseTls(), context)) {
            errorPrefix = "HTTP2 ping failed: ";
            connection.ping();
            return CheckResult.passing("HTTP2 ping was successful");
        } catch (IOException e) {
            return CheckResult.critical(errorPrefix + Http2Connection.reason(e));
        }
    }
}
