package registry.agent.token;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import registry.common.identity.MembershipView;

class MemberMetadataPublisherTest {
    private static final class RecordingView implements MembershipView {
        Map<String, String> published = Map.of();

        @Override
        public List<Peer> all() {
            return List.of();
        }

        @Override
        public void onChange(Runnable listener) {}

        @Override
        public void publish(SortedMap<String, String> metadata) {
            published = metadata;
        }
    }

    /** A failure that is no longer published looks like a recovery. */
    @Test
    void entryOfTheNodeDoesNotCountTowardTheLimit() {
        var view = new RecordingView();
        var publisher = new MemberMetadataPublisher(view, "secret");
        var failures = new TreeMap<>(Map.of("a", "x", "b", "x", "c", "x", "d", "x", "e", "x"));
        publisher.announce("p:", failures);

        failures.put("", "x");
        publisher.announce("p:", failures);

        assertThat(view.published)
                .containsKeys("p:", "p:a", "p:b", "p:c", "p:d")
                .doesNotContainKey("p:e");
    }

    @Test
    void furtherEntriesWaitUntilAPublishedOneIsRemoved() {
        var view = new RecordingView();
        var publisher = new MemberMetadataPublisher(view, "secret");
        var failures = new TreeMap<>(Map.of("b", "x", "c", "x", "d", "x", "e", "x"));
        publisher.announce("p:", failures);

        failures.put("a", "x");
        publisher.announce("p:", failures);
        assertThat(view.published)
                .containsKeys("p:b", "p:c", "p:d", "p:e")
                .doesNotContainKey("p:a");

        failures.remove("b");
        publisher.announce("p:", failures);
        assertThat(view.published)
                .containsKeys("p:a", "p:c", "p:d", "p:e")
                .doesNotContainKey("p:b");
    }
}
