package registry.agent.token;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.common.identity.MembershipView.CLUSTER_ID;
import static registry.common.identity.MembershipView.NODE_INDEX;

import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MemberMetadataPublisherTest {
    private static final class RecordingView implements Consumer<SortedMap<String, String>> {
        Map<String, String> published = Map.of();

        @Override
        public void accept(SortedMap<String, String> metadata) {
            published = metadata;
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void nodeIndexIsZeroAtStartupAndAfterMovingToAnotherCluster(boolean isServer) {
        var view = new RecordingView();
        var publisher = new MemberMetadataPublisher(view, "secret");
        Consumer<SortedMap<String, String>> publish = isServer ? publisher::publish : publisher::announce;
        publish.accept(new TreeMap<>());
        assertThat(view.published).containsEntry(NODE_INDEX, "0");

        publisher.set(NODE_INDEX, "70");
        publish.accept(new TreeMap<>(Map.of(CLUSTER_ID, "first")));
        publisher.set("other", "x");
        assertThat(view.published).containsEntry(NODE_INDEX, "70");

        publish.accept(new TreeMap<>(Map.of(CLUSTER_ID, "second")));
        assertThat(view.published).containsEntry(NODE_INDEX, "0");

        publisher.set(NODE_INDEX, "5");
        assertThat(view.published).containsEntry(NODE_INDEX, "5");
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
        assertThat(view.published).containsKeys("p:b", "p:c", "p:d", "p:e").doesNotContainKey("p:a");

        failures.remove("b");
        publisher.announce("p:", failures);
        assertThat(view.published).containsKeys("p:a", "p:c", "p:d", "p:e").doesNotContainKey("p:b");
    }
}
