package registry.server.health.summary;

import java.util.List;

/** The failure rate of an HAProxy backend, and the backend servers whose requests fail. */
record FailingRequests(String haproxyNode, int percent, List<String> servers) {}
