package registry.agent.migration;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.datadir.ConsulMigration;
import registry.agent.gossip.seed.GossipFiles;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.common.encryption.Keyring;
import registry.common.os.DurableFiles;
import registry.consul.ConsulState;
import registry.consul.InvalidKeys;

/** The part of the {@link MigrationCheck} that verifies that a server can get Consul's cluster state. */
record RestoreCheck(AgentConfig config, Collection<String> warnings, Collection<String> rejected) {
    /**
     * Runs the check on a server that has not been migrated.
     *
     * @param dataDir the data directory, or null if it is unknown or inaccessible
     * @throws IOException if this user cannot examine the directory
     */
    void run(@Nullable Path dataDir) throws IOException {
        boolean needsRestore = config.server().bootstrapExpect() != 1 || (dataDir != null && !checkImport(dataDir));
        if (dataDir != null && ConsulState.isAt(dataDir)) {
            InvalidKeys.findError(dataDir).ifPresent(rejected::add);
            checkAclSetting(dataDir);
        }
        if (needsRestore && config.acl().server().enabled()) {
            checkToken(dataDir);
        }
    }

    private void checkAclSetting(Path dataDir) {
        try {
            ConsulMigration.aclError(config, dataDir).ifPresent(rejected::add);
        } catch (IOException e) {
            warnings.add("acl.enabled is not set, and Consul's state is unreadable (" + DurableFiles.explain(e) + "). "
                    + "If the cluster has ever used ACLs, the restore will fail. "
                    + "Set acl.enabled to true or false, on every server");
        }
    }

    /** Returns false, and warns, if a single server could not read Consul's state. */
    private boolean checkImport(Path dataDir) throws IOException {
        if (!ConsulState.isAt(dataDir)) {
            return true;
        }
        try {
            ConsulState.open(dataDir);
            return true;
        } catch (AccessDeniedException e) {
            throw e;
        } catch (IOException e) {
            warnings.add(("This server cannot import Consul's data directory (%s). It serves no data after the "
                            + "switch until you restore a snapshot. Run \"consul snapshot save\" before the switch")
                    .formatted(DurableFiles.explain(e)));
            return false;
        }
    }

    private void checkToken(@Nullable Path dataDir) throws IOException {
        if (config.wan().primary().isEmpty()) {
            if (config.acl().server().initialManagement().isEmpty()) {
                rejected.add("No token could restore Consul's snapshot, because the new cluster knows none of "
                        + "Consul's tokens and refuses the ACL bootstrap. Set acl.tokens.initial_management "
                        + "(acl.tokens.master before Consul 1.11) to an existing management token, on every server");
            }
        } else if (!hasReplicationToken(dataDir)) {
            rejected.add("No token could restore Consul's snapshot, because this secondary datacenter "
                    + "cannot replicate the primary's tokens. Set acl.tokens.replication to a token "
                    + "with acl = \"write\", on every server");
        } else if (!authenticatesPrimary(dataDir)) {
            rejected.add("No token could restore Consul's snapshot, because this secondary datacenter replicates "
                    + "the primary's tokens only over an authenticated connection. Enable verify_outgoing, or "
                    + "set encrypt with encrypt_verify_incoming and encrypt_verify_outgoing enabled");
        }
    }

    private boolean hasReplicationToken(@Nullable Path dataDir) throws IOException {
        AgentTokens.Config tokens = config.acl().tokens();
        return !tokens.secrets().getOrDefault(AgentTokenType.REPLICATION, "").isEmpty()
                || (tokens.persist()
                        && dataDir != null
                        && AgentTokens.isPersisted(dataDir, AgentTokenType.REPLICATION));
    }

    private boolean authenticatesPrimary(@Nullable Path dataDir) {
        Keyring.Config gossip = config.gossip().security();
        boolean hasKey =
                !gossip.encrypt().isEmpty() || (dataDir != null && Files.exists(dataDir.resolve(GossipFiles.KEYRING)));
        return config.rpcTls().verifyOutgoing() || (hasKey && gossip.verifyIncoming() && gossip.verifyOutgoing());
    }
}
