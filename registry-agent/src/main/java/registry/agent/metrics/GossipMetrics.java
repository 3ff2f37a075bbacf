package registry.agent.metrics;

import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import registry.agent.gossip.protocol.GossipMetric;

/**
 * The counters and summaries of gossip. Metrics that Consul lacks have the prefix {@code gossip}. This class is
 * thread-safe.
 */
public final class GossipMetrics {
    private final Map<GossipMetric, Series> series = new EnumMap<>(GossipMetric.class);

    public GossipMetrics(Metrics metrics) {
        for (GossipMetric metric : GossipMetric.values()) {
            series.put(metric, register(metrics, metric));
        }
    }

    private static Series register(Metrics metrics, GossipMetric metric) {
        return switch (metric) {
            case SUSPICION -> metrics.counter("memberlist.msg.suspect");
            case REFUTATION -> metrics.counter("gossip.refutations");
            case MEMBER_JOINED -> metrics.counter("serf.member.join");
            case MEMBER_FAILED -> metrics.counter("serf.member.failed");
            case MEMBER_LEFT -> metrics.counter("serf.member.left");
            case MEMBER_FLAPPED -> metrics.counter("serf.member.flap");
            case SILENCE_MILLIS -> metrics.permanentSample("gossip.suspect_silence");
            case STALL_MILLIS -> metrics.permanentSample("gossip.stall");
        };
    }

    public void add(GossipMetric metric, long value) {
        Objects.requireNonNull(series.get(metric)).add(value);
    }
}
