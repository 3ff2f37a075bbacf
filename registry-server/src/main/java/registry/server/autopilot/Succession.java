package registry.server.autopilot;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import registry.common.os.DurableFiles;
import registry.rpc.membership.Predecessor;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller.Response;

/**
 * Decides whether this server's cluster has been replaced by a recovery with {@code peers.json}.
 *
 * <p>A recovered server starts a new cluster and announces that this cluster replaces the old one.
 * The announcement is called a <em>claim</em>. A claim is false if the recovery ran on a copy of a
 * server's disk while the old cluster is still in use. The old cluster evaluates a claim as
 * follows:
 *
 * <ol>
 *   <li>If one of its servers {@linkplain ServerIdentity#disproves disproves} the claim after the
 *       claim was first seen, the new cluster is ignored permanently.
 *   <li>If the claim comes from the address that the recovered server had in the old cluster, it is
 *       accepted immediately. The original server cannot still be running at that address.
 *   <li>Otherwise the claim is accepted if it is not disproved within {@link #CLAIM_TIMEOUT}.
 * </ol>
 *
 * <p>A copy that has the same node name as the original is not listed in gossip, so the old cluster
 * never sees its claim. Instead, the copy discovers the original through the name conflict and
 * withdraws the claim itself.
 *
 * <p>This class is not thread-safe.
 */
final class Succession {
    /**
     * The time limit for disproving a claim that another cluster has replaced this one. After this
     * time, the claim is accepted.
     */
    static final Duration CLAIM_TIMEOUT = Duration.ofSeconds(15);

    /** The file that prevents a replaced server from starting, relative to the data directory. */
    private static final String MARKER = "raft/replaced-by";

    private final Set<String> copies;

    /**
     * The {@link System#nanoTime} at which each claim was first seen, keyed by the ID of the
     * claiming cluster.
     */
    private final Map<String, Long> firstSeen = new HashMap<>();

    /**
     * Creates an instance with no pending claims.
     *
     * @param copies the cluster IDs that {@link #copies()} returned before this server restarted
     */
    Succession(Set<String> copies) {
        this.copies = new TreeSet<>(copies);
    }

    /**
     * Returns the IDs of the clusters that are copies of this cluster, or of which this cluster is
     * a copy. A cluster is a copy if it was recovered with {@code peers.json} from a cloned server
     * disk. The original cluster and the copy both keep running.
     */
    Set<String> copies() {
        return Set.copyOf(copies);
    }

    /** Returns whether any claim to replace this cluster is still undecided. */
    boolean hasPendingClaim() {
        return !copies.containsAll(firstSeen.keySet());
    }

    /**
     * Returns the earlier clusters that this cluster still claims to replace. An earlier cluster is
     * omitted if the recovery is known to have used a copy of a server's disk instead of the
     * original.
     */
    List<Predecessor> claims(List<Predecessor> predecessors) {
        return predecessors.stream()
                .filter(predecessor -> !copies.contains(predecessor.clusterId()))
                .toList();
    }

    /**
     * Searches the responses for servers whose cluster claims to have replaced this cluster.
     * Returns the first server whose claim is accepted, or empty if there is none.
     *
     * @param knownAddress returns the RPC address of a member of this cluster by its Raft ID
     */
    Optional<ServerIdentity> successor(
            ServerIdentity self,
            List<Response> responses,
            UnaryOperator<String> knownAddress,
            long now) {
        firstSeen
                .keySet()
                .retainAll(
                        responses.stream().map(response -> response.server().clusterId()).toList());
        for (Response response : responses) {
            ServerIdentity claimant = response.server();
            withdrawIfOriginal(self, claimant);
            Predecessor claim = claimant.claimOn(self.clusterId()).orElse(null);
            if (claim == null || copies.contains(claimant.clusterId())) {
                continue;
            }
            long since = firstSeen.computeIfAbsent(claimant.clusterId(), _ -> now);
            if (self.disproves(claim) || isDisproved(claim, responses, since)) {
                copies.add(claimant.clusterId());
            } else if (claimant.address().equals(knownAddress.apply(claim.raftId()))
                    || now - since >= CLAIM_TIMEOUT.toNanos()) {
                return Optional.of(claimant);
            }
        }
        return Optional.empty();
    }

    /**
     * Withdraws this cluster's claim to replace the cluster of {@code other} if {@code other} still
     * uses the Raft ID that the recovered server had before the recovery. In that case, this
     * cluster was recovered from a copy of that server's disk, and the original is still running.
     */
    private void withdrawIfOriginal(ServerIdentity self, ServerIdentity other) {
        if (self.claimOn(other.clusterId())
                .filter(claim -> claim.raftId().equals(other.raftId()))
                .isPresent()) {
            copies.add(other.clusterId());
        }
    }

    private static boolean isDisproved(Predecessor claim, List<Response> responses, long since) {
        return responses.stream()
                .anyMatch(response ->
                        response.requestedAt() - since > 0
                                && response.server().clusterId().equals(claim.clusterId())
                                && response.server().disproves(claim));
    }

    /**
     * Writes the marker file that prevents this replaced server from starting again, and returns
     * the message for the operator.
     */
    static String markReplaced(Path dataDir, ServerIdentity successor) throws IOException {
        String description =
                "cluster_id=%s server=%s address=%s"
                        .formatted(successor.clusterId(), successor.name(), successor.address());
        DurableFiles.replace(dataDir.resolve(MARKER), (description + "\n").getBytes(UTF_8));
        return message(dataDir, description);
    }

    /**
     * Prevents a replaced server from starting.
     *
     * @throws IOException with a message for the operator, if this server was replaced
     */
    static void requireNotReplaced(Path dataDir) throws IOException {
        Path marker = dataDir.resolve(MARKER);
        if (Files.exists(marker)) {
            throw new IOException(message(dataDir, Files.readString(marker).strip()));
        }
    }

    private static String message(Path dataDir, String successor) {
        return ("this server cannot run because its cluster was replaced by a recovery with"
                        + " peers.json. Recovered cluster: %s. This server's data is unchanged."
                        + " To join the recovered cluster, move %s to another location and start"
                        + " this server with an empty data directory. If the recovery was a"
                        + " mistake, stop all servers of the recovered cluster, delete %s and"
                        + " start this server again")
                .formatted(successor, dataDir, dataDir.resolve(MARKER));
    }
}
