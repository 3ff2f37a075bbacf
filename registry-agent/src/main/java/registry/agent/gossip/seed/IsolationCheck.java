package registry.agent.gossip.seed;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.common.encryption.Keyring;
import registry.common.encryption.OtherHostRejectedException;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.common.os.HostEnvironment;

/**
 * Detects an agent that would run cut off from its cluster, because it needs other hosts but
 * {@linkplain Keyring#isOwnHostOnly admits only its own}. An agent needs other hosts if a join entry or a last known
 * member may be on one. A server with ACLs {@linkplain Keyring#excludesAllHosts admits no host}, so for it, every other
 * agent counts. The check performs no lookup and writes nothing, so {@code validate} and the agent reach the same
 * result.
 */
public final class IsolationCheck {
    private final AgentConfig config;

    /** The data directory, or null with {@code -dev}. */
    private final @Nullable Path dataDir;

    /**
     * Prepares the check.
     *
     * @param workingDirectory the directory against which the agent resolves a relative {@code data_dir}
     */
    public IsolationCheck(AgentConfig config, Path workingDirectory) {
        this.config = config;
        Path configured = config.node().dataDir();
        dataDir = configured == null || config.node().devMode() ? null : workingDirectory.resolve(configured);
    }

    /**
     * Throws a {@link ConfigException} if the agent must not start. Ignores unreadable files, which the agent reports
     * when it opens them.
     */
    public void enforce() {
        run(
                error -> {
                    throw new ConfigException("Error starting agent: " + error);
                },
                _ -> {});
    }

    /**
     * Runs the check.
     *
     * @param errors receives the reason and the remedies if the agent must not start
     * @param unchecked receives a message if the result depends on a file that cannot be read
     */
    public void run(Consumer<String> errors, Consumer<String> unchecked) {
        try {
            Path keyring = dataDir == null ? null : dataDir.resolve(GossipFiles.KEYRING);
            if (Keyring.wouldBeOwnHostOnly(config.gossip().security(), keyring)) {
                needForExcludedPeers().map(this::error).ifPresent(errors);
            }
        } catch (IOException e) {
            unchecked.accept("encrypt is not set, and this command cannot tell whether the agent needs a gossip key: "
                    + DurableFiles.explain(e));
        }
    }

    private boolean trustsOwnHost() {
        return config.gossip().security().trustsOwnHost();
    }

    private String error(String need) {
        return trustsOwnHost()
                ? OtherHostRejectedException.withRemedies(
                        "this agent has no gossip key, so it admits only agents on its own host, but " + need)
                : OtherHostRejectedException.withKeyRemedy(
                        "this server has ACLs and no gossip key, so it admits no other agent, but " + need);
    }

    private Optional<String> needForExcludedPeers() throws IOException {
        AgentConfig.Gossip gossip = config.gossip();
        Optional<String> entry = excludedEntry("start_join", gossip.startJoin(), List.of())
                .or(() -> excludedEntry("retry_join", gossip.retryJoin(), gossip.autoJoin()));
        // With verify_incoming, certificates admit the servers of other datacenters.
        if (entry.isEmpty() && !config.rpcTls().verifyIncoming()) {
            entry = excludedEntry(
                    "retry_join_wan", config.wan().servers(), config.wan().autoJoin());
        }
        if (entry.isPresent() || dataDir == null || (trustsOwnHost() && GossipFiles.listsOnlyOwnHost(dataDir))) {
            return entry;
        }
        return excluded(GossipFiles.memberAddresses(dataDir, config))
                .findFirst()
                .map(address -> "its data directory lists a member at " + address);
    }

    private Optional<String> excludedEntry(String key, List<String> addresses, List<AutoJoinEntry> autoJoin) {
        return Stream.concat(excluded(addresses), autoJoin.stream().map(AutoJoinEntry::name))
                .findFirst()
                .map(entry -> "\"%s\" in %s is not %s"
                        .formatted(
                                entry,
                                key,
                                trustsOwnHost() ? "this host's name or IP address" : "this server's address"));
    }

    private Stream<String> excluded(Collection<String> addresses) {
        return addresses.stream().filter(address -> !isAdmitted(address));
    }

    private boolean isAdmitted(String address) {
        try {
            HostPort target = HostPort.parse(address, config.ports().serfLan());
            return isOnOwnHost(target) && (trustsOwnHost() || mayBeThisAgent(target));
        } catch (IOException invalidPort) {
            return false;
        }
    }

    /** Returns whether an address on this host may lead to one of this agent's own ports. */
    private boolean mayBeThisAgent(HostPort target) {
        AgentConfig.Ports ports = config.ports();
        if (!List.of(ports.serfLan(), ports.serfWan(), ports.server()).contains(target.port())) {
            return false;
        }
        if (!IpAddresses.isIp(target.host())) {
            return true;
        }
        InetAddress ip = InetAddress.ofLiteral(target.host());
        AgentConfig.Addresses own = config.addresses();
        return ip.isAnyLocalAddress()
                || Stream.of(own.advertise(), own.bind(), own.serfLan())
                        .map(InetAddress::ofLiteral)
                        .anyMatch(each -> each.equals(ip) || each.isAnyLocalAddress());
    }

    private boolean isOnOwnHost(HostPort target) {
        if (!IpAddresses.isIp(target.host())) {
            return Stream.of(
                            "localhost",
                            HostEnvironment.hostName(),
                            config.node().name())
                    .anyMatch(target.host()::equalsIgnoreCase);
        }
        InetAddress ip = InetAddress.ofLiteral(target.host());
        // Behind NAT, no interface has the advertised address, and its other ports may lead to other hosts.
        boolean isSelf = ip.equals(InetAddress.ofLiteral(config.addresses().advertise()))
                && target.port() == config.ports().serfLan();
        return isSelf || ip.isAnyLocalAddress() || IpAddresses.isOwn(ip);
    }
}
