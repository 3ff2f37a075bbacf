package registry.common.encryption;

import java.net.InetAddress;

/**
 * The admission policy of the server RPC port (8300) and the gossip port (8301).
 *
 * <p>{@link #decide} is the only place that decides what an incoming peer may do. The rules are:
 *
 * <ol>
 *   <li>If {@code verify_incoming} is set, the RPC port requires TLS, and a verified certificate determines the peer's
 *       role. Without {@code verify_incoming}, certificates grant nothing, because the same CA usually signs the
 *       certificates of HTTPS clients.
 *   <li>Every other peer must prove that it has a gossip key, if a key is required. This applies inside TLS as well.
 *   <li>An agent with an empty keyring requires a key from the peers on other hosts, and so rejects them, unless
 *       {@code encrypt_verify_incoming} is false. A server with ACLs treats its own host in the same way. See
 *       {@link #forPeer}.
 * </ol>
 *
 * @param keyRequired whether {@code encrypt} is set and {@code encrypt_verify_incoming} is true
 * @param verifyIncoming whether {@code verify_incoming} applies to the RPC port
 * @param certificateOptional whether {@code auto_encrypt.allow_tls} admits client agents that have no certificate
 * @param verifyServerHostname whether {@code verify_server_hostname} reserves the server role for server certificates
 */
public record Admission(
        boolean keyRequired, boolean verifyIncoming, boolean certificateOptional, boolean verifyServerHostname) {

    /** A port on which agents accept connections from each other. */
    public enum Port {
        RPC,
        GOSSIP
    }

    /** The permissions of a peer. Each role includes the permissions of the roles before it. */
    public enum Role {
        /** The peer is rejected. */
        NONE,
        /** The peer may gossip, or send requests as a client agent of this datacenter. */
        CLIENT,
        /**
         * The peer has the {@link #CLIENT} permissions, and may also forward requests as a server of another
         * datacenter.
         */
        FEDERATED,
        /**
         * The peer has the {@link #FEDERATED} permissions, and may also take part in Raft and forward requests to the
         * leader.
         */
        SERVER
    }

    /** Whether a peer uses TLS, and which kind of certificate it presented. */
    public enum Tls {
        NOT_USED,
        NO_CERTIFICATE,
        /**
         * A certificate that is signed by the configured CA but is not valid for this datacenter's server name. If
         * {@code verify_server_hostname} is disabled, server certificates also get this value.
         */
        CLIENT_CERTIFICATE,
        /** A certificate that is signed by the configured CA and is valid for this datacenter's server name. */
        SERVER_CERTIFICATE
    }

    /**
     * The credentials that a peer presented during the handshake.
     *
     * @param key whether the peer proved that it has one of this node's gossip keys
     */
    public record Credentials(boolean key, Tls tls) {}

    /** Returns the admission policy for an agent that does not verify certificates. */
    public static Admission of(Keyring keyring) {
        return new Admission(keyring.isRequired(), false, false, false);
    }

    /** Returns the policy for the peer at an address, given the keyring from which this policy was derived. */
    public Admission forPeer(InetAddress address, Keyring keyring) {
        return new Admission(
                keyRequired || keyring.excludesHost(address),
                verifyIncoming,
                certificateOptional,
                verifyServerHostname);
    }

    /** Returns the role of a peer that presents these credentials on a port. */
    public Role decide(Port port, Credentials peer) {
        boolean keySatisfied = peer.key() || !keyRequired;
        if (port == Port.GOSSIP) {
            return keySatisfied ? Role.CLIENT : Role.NONE;
        }
        if (!verifyIncoming) {
            return keySatisfied ? Role.SERVER : Role.NONE;
        }
        return switch (peer.tls()) {
            case NOT_USED -> Role.NONE;
            case NO_CERTIFICATE -> certificateOptional && keySatisfied ? Role.CLIENT : Role.NONE;
            case CLIENT_CERTIFICATE -> verifyServerHostname ? Role.FEDERATED : Role.SERVER;
            case SERVER_CERTIFICATE -> Role.SERVER;
        };
    }

    /**
     * Returns whether a peer may use the gossip port.
     *
     * @param key whether the peer proved that it has a gossip key
     */
    public boolean admitsToGossip(boolean key) {
        return decide(Port.GOSSIP, new Credentials(key, Tls.NOT_USED)) != Role.NONE;
    }

    /**
     * Returns the highest role that a peer without a certificate can obtain, with or without TLS. {@code key} is true
     * if the peer has the gossip key.
     */
    public Role roleWithoutCertificate(Port port, boolean key) {
        Role plain = decide(port, new Credentials(key, Tls.NOT_USED));
        Role overTls = decide(port, new Credentials(key, Tls.NO_CERTIFICATE));
        return plain.compareTo(overTls) > 0 ? plain : overTls;
    }

    /** Returns the role that each kind of credential obtains on a port, as {@code key=value} fields for the log. */
    public String describe(Port port) {
        return "unauthenticated=%s gossip_key_only=%s client_certificate_only=%s"
                .formatted(
                        label(port, roleWithoutCertificate(port, false)),
                        label(port, roleWithoutCertificate(port, true)),
                        label(port, decide(port, new Credentials(false, Tls.CLIENT_CERTIFICATE))));
    }

    private static String label(Port port, Role role) {
        return switch (role) {
            case NONE -> "rejected";
            case CLIENT, FEDERATED -> port == Port.GOSSIP ? "member" : "client";
            case SERVER -> "server";
        };
    }
}
