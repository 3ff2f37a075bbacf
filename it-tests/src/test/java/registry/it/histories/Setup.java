package registry.it.histories;

import java.util.List;
import registry.it.histories.Routine.Step;

/**
 * The layout of a {@link Site}.
 *
 * @param balancerHost the position of the host that runs HAProxy, where the servers come before the client agents
 * @param hasTls whether the agents use mutual TLS
 * @param startsOnEarlierVersion whether the site starts on {@code dev/earlier-version}
 */
record Setup(
        int servers,
        int clients,
        int balancerHost,
        Acls acls,
        boolean hasTls,
        boolean startsOnEarlierVersion,
        List<Service> services) {
    enum Acls {
        OFF,
        AUTOMATIC_IDENTITY,
        AGENT_TOKEN
    }

    enum Protocol {
        HTTP,
        HTTPS,
        TCP
    }

    enum Stickiness {
        NONE,
        STICK_TABLE,
        COOKIE
    }

    /** A service that clients reach through HAProxy, with its initial number of instances. */
    record Service(String name, int port, Protocol protocol, int instances, Stickiness stickiness, boolean hasBackup) {
        String backupName() {
            return name + "-backup";
        }
    }

    /** Returns a random setup that has what the steps need. Most have two agents, because each is a JVM. */
    static Setup random(Choices choices, List<Step> steps) {
        int servers = choices.chance(steps.contains(Step.UPGRADE) ? 50 : 20) ? 3 : 1;
        int clients = servers == 1 && choices.chance(20) ? 2 : 1;
        boolean hasAcls = steps.contains(Step.ROTATE_TOKEN) || choices.chance(20);
        boolean hasTls = steps.contains(Step.RENEW_AGENT_CERTIFICATE);
        Protocol web = steps.contains(Step.RENEW_HAPROXY_CERTIFICATE) ? Protocol.HTTPS : Protocol.HTTP;
        return new Setup(
                servers,
                clients,
                choices.oneOf(0, servers + clients - 1),
                hasAcls ? choices.oneOf(Acls.AUTOMATIC_IDENTITY, Acls.AGENT_TOKEN) : Acls.OFF,
                hasTls,
                steps.contains(Step.UPGRADE),
                List.of(randomService(choices, "web", 8001, web), randomService(choices, "db", 8002, Protocol.TCP)));
    }

    private static Service randomService(Choices choices, String name, int port, Protocol protocol) {
        Stickiness stickiness = protocol == Protocol.TCP
                ? choices.oneOf(Stickiness.NONE, Stickiness.STICK_TABLE)
                : choices.oneOf(Stickiness.NONE, Stickiness.NONE, Stickiness.STICK_TABLE, Stickiness.COOKIE);
        return new Service(name, port, protocol, choices.oneOf(1, 1, 2, 3), stickiness, choices.chance(40));
    }
}
