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

    /** Whether the instance refuses the connections of clients, while all checks pass. */
    boolean isRefusing;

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

    double failureRate() {
        return isRefusing ? 1 : errorRate;
    }

    boolean isReachable() {
        return isAlive() && !isBlocked;
    }
}
