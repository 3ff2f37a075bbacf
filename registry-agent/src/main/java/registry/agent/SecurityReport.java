package registry.agent;

import java.net.InetAddress;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.common.acl.DefaultPolicy;
import registry.common.encryption.Admission;
import registry.common.encryption.Admission.Port;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.Keyring;

/** Logs at startup how the RPC and gossip ports are protected, and warns about insecure settings. */
final class SecurityReport {
    private static final Logger log = LoggerFactory.getLogger(SecurityReport.class);

    private SecurityReport() {}

    static void log(AgentConfig config, Keyring keyring) {
        Admission admission = config.rpcTls().admission(keyring);
        boolean aclEnabled = config.acl().server().enabled();
        logPort(
                admission,
                keyring,
                Port.GOSSIP,
                config.addresses().serfLan(),
                config.ports().serfLan());
        if (config.node().server()) {
            logPort(
                    admission,
                    keyring,
                    Port.RPC,
                    config.addresses().bind(),
                    config.ports().server());
            if (!keyring.isOwnHostOnly()) {
                warnAboutAcls(config, admission, aclEnabled);
            }
            if (aclEnabled && !keyring.isStrict() && !keyring.excludesAllHosts()) {
                log.warn("this server does not enforce gossip encryption, so other agents "
                        + "need an ACL token to register their nodes. Either set "
                        + "acl.tokens.agent on each agent, or set encrypt and enable "
                        + "both encrypt_verify_incoming and encrypt_verify_outgoing");
            }
        }
        if (!config.wan().primary().isEmpty() && !admission.verifyServerHostname()) {
            log.warn("primary_datacenter is set without verify_server_hostname, so "
                    + "acl.tokens.replication could be sent to a host that impersonates a "
                    + "server at a retry_join_wan address. That host needs only the "
                    + "gossip key or any certificate from your CA. Enable verify_server_hostname on this server");
        }
    }

    /** Returns the warning for the health summary, or an empty string if there is none. */
    static String warning(Keyring keyring) {
        return keyring.isOptional()
                ? "the rollout of gossip encryption is unfinished, so hosts without the key can still join; once all "
                        + "agents encrypt their traffic, remove encrypt_verify_incoming = false and restart the agent"
                : "";
    }

    private static void logPort(Admission admission, Keyring keyring, Port port, String bindAddress, int number) {
        Role unauthenticated = admission.roleWithoutCertificate(port, false);
        boolean isOpen = unauthenticated == (port == Port.RPC ? Role.SERVER : Role.CLIENT);
        String name = port == Port.RPC ? "server RPC" : "gossip";
        if (keyring.excludesAllHosts() && unauthenticated != Role.NONE) {
            log.info(
                    "{} port admits no unauthenticated peers, because ACLs are enabled and encrypt is not set: port={}",
                    name,
                    number);
        } else if (keyring.isOwnHostOnly() && unauthenticated != Role.NONE) {
            log.info(
                    "{} port admits unauthenticated peers only from this host, because encrypt is not set: port={}",
                    name,
                    number);
        } else if (isOpen && !InetAddress.ofLiteral(bindAddress).isLoopbackAddress()) {
            log.warn(
                    "{} port admits unauthenticated peers, which can {}. To require authentication, create a gossip key with \"registry keygen\", set encrypt, and leave encrypt_verify_incoming enabled: port={} {}",
                    name,
                    port == Port.RPC ? "read and write all data" : "join the cluster",
                    number,
                    admission.describe(port));
        } else {
            log.info("{} port admission: port={} {}", name, number, admission.describe(port));
        }
    }

    private static void warnAboutAcls(AgentConfig config, Admission admission, boolean aclEnabled) {
        boolean deniesByDefault = aclEnabled && config.acl().server().defaultPolicy() == DefaultPolicy.DENY;
        if (!deniesByDefault && admission.roleWithoutCertificate(Port.RPC, false) == Role.CLIENT) {
            log.warn(
                    "auto_encrypt.allow_tls lets unauthenticated peers read and write all "
                            + "data. Set encrypt and leave encrypt_verify_incoming enabled, "
                            + "or enable ACLs with default_policy \"deny\": port={}",
                    config.ports().server());
        }
        if (aclEnabled && admission.keyRequired() && admission.roleWithoutCertificate(Port.RPC, true) == Role.SERVER) {
            log.warn(
                    "any host with the gossip key can join Raft and bypass ACLs; set verify_incoming and verify_server_hostname to require a server certificate: port={}",
                    config.ports().server());
        }
    }
}
