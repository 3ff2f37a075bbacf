package registry.simulation;

/** A service instance. */
final class App {
    final String service;
    final Host host;
    final int port;
    String id;
    String tag = "";
    boolean isRunning;
    boolean isInMaintenance;

    /** Whether a firewall blocks HAProxy, while the agent's check passes. */
    boolean isBlocked;

    double errorRate;

    App(String service, Host host, int port) {
        this.service = service;
        this.host = host;
        this.port = port;
        this.id = "i" + port;
    }

    boolean isAlive() {
        return isRunning && host.isOn;
    }

    boolean isDrained() {
        return isInMaintenance || host.isInMaintenance;
    }

    boolean isUsable() {
        return isAlive() && !isDrained();
    }

    boolean isReachable() {
        return isAlive() && !isBlocked;
    }
}
