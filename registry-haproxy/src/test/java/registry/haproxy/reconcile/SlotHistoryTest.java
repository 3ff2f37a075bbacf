package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

class SlotHistoryTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final Duration INTERVAL = Duration.ofSeconds(30);
    private static final int REFUSED = 8;
    private static final int PASSED = 15;
    private static final int BAD_STATUS = 17;

    private final SlotHistory history = new SlotHistory();
    private long pid = 1;
    private long now;
    private boolean isBeingChecked;

    @Test
    void hidesEarlierFailureUntilCheckMustHaveFinished() {
        reassignFailedSlot();
        now += INTERVAL.toNanos();
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.PENDING);
        now += INTERVAL.toNanos();
        isBeingChecked = true;
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.PENDING);
        isBeingChecked = false;
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
        isBeingChecked = true;
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
    }

    @Test
    void reportsDifferentFailure() {
        reassignFailedSlot();
        assertThat(observeDown(REFUSED)).isEqualTo(Health.FAILED);
    }

    @Test
    void reportsSameFailureAfterSuccess() {
        reassignFailedSlot();
        assertThat(observeDown(PASSED)).isEqualTo(Health.PENDING);
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
    }

    @Test
    void reportsSameFailureAfterReload() {
        reassignFailedSlot();
        pid++;
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
    }

    @Test
    void reportsSameFailureAfterAdmission() {
        var pool = new SlotPlan.Pool(observe(List.of(slot(1, null, BAD_STATUS))), _ -> false, history, 0, Set.of());
        var service = ConfigReader.parse(Path.of("/in.yaml"), "services: {web: {}}")
                .services()
                .getFirst();
        history.recordAdmissions(
                new SlotPlanner(service, Admission.IMMEDIATE, Set.of(), pool).plan(List.of(instance(2))));
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
    }

    @Test
    void trustsFailureThatPredatesController() {
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.FAILED);
    }

    /** The model is a queue of vacant slots, from which returning instances take theirs first. */
    @Test
    void assignsFormerSlotsFirstAndThenLongestVacant() {
        var random = new SplittableRandom(SEED);
        List<Integer> ids = IntStream.rangeClosed(1, 8).boxed().toList();
        List<Integer> queue = new ArrayList<>(ids);
        Map<Integer, DesiredServer> serving = new HashMap<>();
        Map<Integer, DesiredServer> last = new HashMap<>();
        for (int round = 0; round < 5_000; round++) {
            if (random.nextInt(6) == 0) {
                List<DesiredServer> arriving = random.ints(3, 2, 16)
                        .distinct()
                        .mapToObj(SlotHistoryTest::instance)
                        .filter(each -> !serving.containsValue(each))
                        .toList();
                var actual =
                        history.assign("web", arriving, queue.stream().sorted().toList());
                Map<Integer, DesiredServer> expected = new HashMap<>(last);
                expected.values().retainAll(arriving);
                queue.removeAll(expected.keySet());
                for (DesiredServer instance : arriving) {
                    if (!expected.containsValue(instance) && !queue.isEmpty()) {
                        expected.put(queue.removeFirst(), instance);
                    }
                }
                assertThat(actual).as("round %d with seed %d", round, SEED).isEqualTo(expected);
                serving.putAll(actual);
                last.putAll(actual);
            } else {
                int id = random.nextInt(1, 9);
                if (serving.remove(id) != null) {
                    queue.add(id);
                }
            }
            pid += random.nextInt(2);
            observe(ids.stream().map(id -> slot(id, serving.get(id), PASSED)).toList());
        }
    }

    private void reassignFailedSlot() {
        observe(List.of(slot(1, null, BAD_STATUS)));
        assertThat(observeDown(BAD_STATUS)).isEqualTo(Health.PENDING);
    }

    private Health observeDown(int checkStatus) {
        return observe(List.of(slot(1, instance(2), checkStatus))).getFirst().health();
    }

    private List<Slot> observe(List<Slot> slots) {
        Map<String, List<Slot>> servers = Map.of("web", slots);
        var worker = new Worker(pid, 1, Optional.empty(), servers, servers, Set.of(), Map.of(), false);
        return history.observe(worker, _ -> INTERVAL, now).slots("web");
    }

    /** Returns a server that is down, or a free slot if the instance is null. */
    private Slot slot(int id, DesiredServer instance, int checkStatus) {
        Endpoint endpoint = instance == null ? Endpoint.UNUSED : instance.endpoint();
        int admin = instance == null ? Slot.FORCED_MAINTENANCE : 0;
        return new Slot(1, id, "srv" + id, endpoint, admin, 0, 1, 0, checkStatus, isBeingChecked, 0);
    }

    private static DesiredServer instance(int port) {
        return new DesiredServer(new Endpoint(InetAddress.ofLiteral("10.0.0.1"), port), 1, false, "n/" + port);
    }
}
