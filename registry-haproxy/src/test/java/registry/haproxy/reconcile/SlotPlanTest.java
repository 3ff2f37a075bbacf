package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

class SlotPlanTest {
    private static final ServiceConfig SLOTS = service("");

    private static ServiceConfig service(String extraSettings) {
        String text = "services:\n  web:\n    bind: :80\n    " + extraSettings + "\n";
        return ConfigReader.parse(Path.of("/in.yaml"), text).services().getFirst();
    }

    private static Endpoint endpoint(int lastOctet) {
        return new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80);
    }

    private static DesiredServer instance(int lastOctet) {
        return new DesiredServer(endpoint(lastOctet), 1, false, "n1/w" + lastOctet);
    }

    private static Slot unused(int number) {
        return new Slot(3, number, "srv" + number, Endpoint.UNUSED, 5, 0, 1, 100, 0, false, 0);
    }

    /**
     * Returns a slot that is in service. Its admin state is 4 (CMAINT), because HAProxy keeps that bit set on a server
     * that was configured as "disabled", even after the server is enabled.
     */
    private static Slot ready(int number, int lastOctet) {
        return new Slot(3, number, "srv" + number, endpoint(lastOctet), 4, 2, 1, 100, 0, false, 0);
    }

    private static Slot maintenance(int number, int lastOctet, long since) {
        return new Slot(3, number, "srv" + number, endpoint(lastOctet), 5, 0, 1, since, 0, false, 0);
    }

    private static SlotPlan plan(List<DesiredServer> instances, List<Slot> slots, String... connected) {
        return new SlotPlanner(
                        SLOTS,
                        Admission.IMMEDIATE,
                        Set.of(endpoint(200)),
                        new SlotPlan.Pool(
                                slots, slot -> Set.of(connected).contains(slot.name()), new SlotHistory(), 0, Set.of()))
                .plan(instances);
    }

    private static SlotPlan.Pool pool(Slot... slots) {
        return new SlotPlan.Pool(List.of(slots), _ -> false, new SlotHistory(), 1, Set.of());
    }

    private static List<SlotChange> changes(SlotPlan plan) {
        return SlotPlan.changes(List.of(plan));
    }

    private static List<String> commands(List<SlotChange> changes) {
        List<String> texts = new ArrayList<>();
        changes.forEach(change -> change.commands().forEach(command -> texts.add(command.text())));
        return texts;
    }

    @Test
    void plansNothingWhenInSync() {
        assertThat(changes(plan(List.of(instance(1)), List.of(ready(1, 1), unused(2)))))
                .isEmpty();
    }

    @Test
    void assignsNewInstanceToUnusedSlot() {
        SlotPlan plan = plan(List.of(instance(1), instance(2)), List.of(ready(1, 1), unused(2)));
        assertThat(plan.removals()).isEmpty();
        assertThat(commands(plan.additions()))
                .containsExactly("set server web/srv2 addr 10.0.0.2 port 80", "set server web/srv2 state ready");
    }

    @Test
    void setsWeightBeforeEnablingServer() {
        DesiredServer heavy = new DesiredServer(endpoint(2), 20, false, "n1/w2");
        assertThat(commands(plan(List.of(heavy), List.of(unused(1))).additions()))
                .containsExactly(
                        "set server web/srv1 addr 10.0.0.2 port 80",
                        "set server web/srv1 weight 20",
                        "set server web/srv1 state ready");
    }

    @Test
    void disablesRemovedInstanceButKeepsItsAddress() {
        SlotPlan plan = plan(List.of(instance(1)), List.of(ready(1, 1), ready(2, 2)));
        assertThat(commands(plan.removals())).containsExactly("set server web/srv2 state maint");
        assertThat(plan.cleanups()).isEmpty();
    }

    @Test
    void returningInstanceReusesItsSlot() {
        SlotPlan plan = plan(List.of(instance(2)), List.of(unused(1), maintenance(2, 2, 0)));
        assertThat(commands(plan.additions())).containsExactly("set server web/srv2 state ready");
    }

    @Test
    void freesSlotWithoutConnections() {
        List<Slot> slots = List.of(maintenance(1, 1, 5), maintenance(2, 2, 5), maintenance(3, 3, 1));
        assertThat(commands(plan(List.of(), slots, "srv1").cleanups()))
                .containsExactly("set server web/srv2 addr 127.0.0.1 port 1");
    }

    @Test
    void closesConnectionsAfterDrainTime() {
        assertThat(commands(
                        plan(List.of(), List.of(maintenance(1, 1, 31)), "srv1").cleanups()))
                .containsExactly("shutdown sessions server web/srv1");
    }

    @Test
    void doesNotReuseSlotWithConnections() {
        SlotPlan plan = plan(List.of(instance(9)), List.of(maintenance(1, 1, 5)), "srv1");
        assertThat(plan.additions()).isEmpty();
        assertThat(plan.unplaced()).containsExactly(instance(9));
    }

    @Test
    void doesNotReuseSlotThatExpectsLateAgentReply() {
        var slot = new Slot(3, 1, "srv1", endpoint(1), 5, 0, 100, 9, 0, false, 0x13);
        SlotPlan plan = plan(List.of(instance(2)), List.of(slot));
        assertThat(changes(plan)).isEmpty();
        assertThat(plan.unplaced()).containsExactly(instance(2));
    }

    @Test
    void drainsInstanceDuringMaintenanceAndRestoresIt() {
        DesiredServer draining = new DesiredServer(endpoint(1), 1, true, "n1/w1");
        assertThat(commands(plan(List.of(draining), List.of(ready(1, 1))).removals()))
                .containsExactly("set server web/srv1 state drain");
        Slot drained = new Slot(3, 1, "srv1", endpoint(1), 12, 2, 1, 5, 0, false, 0);
        assertThat(changes(plan(List.of(draining), List.of(drained)))).isEmpty();
        assertThat(commands(plan(List.of(instance(1)), List.of(drained)).additions()))
                .containsExactly("set server web/srv1 state ready");
    }

    @Test
    void disablesDuplicateSlot() {
        SlotPlan plan = plan(List.of(instance(1)), List.of(maintenance(1, 1, 9), ready(2, 1), ready(3, 1)));
        assertThat(commands(plan.removals())).containsExactly("set server web/srv3 state maint");
        assertThat(plan.additions()).isEmpty();
    }

    @Test
    void disablesManuallyEnabledUnusedSlot() {
        Slot enabled = new Slot(3, 1, "srv1", Endpoint.UNUSED, 4, 2, 1, 9, 0, false, 0);
        assertThat(commands(plan(List.of(), List.of(enabled)).removals()))
                .containsExactly("set server web/srv1 state maint");
    }

    /**
     * The replacement must be enabled first. Otherwise, a request that arrives between the two commands would find no
     * server.
     */
    @Test
    void disablesLastServerAfterEnablingReplacement() {
        SlotPlan plan = plan(List.of(instance(2)), List.of(ready(1, 1), unused(2)));
        assertThat(plan.removals()).isEmpty();
        assertThat(commands(plan.additions()))
                .containsExactly(
                        "set server web/srv2 addr 10.0.0.2 port 80",
                        "set server web/srv2 state ready",
                        "set server web/srv1 state maint");
        List<DesiredServer> two = List.of(instance(2), instance(3));
        assertThat(commands(
                        plan(two, List.of(ready(1, 1), ready(3, 3), unused(2))).removals()))
                .containsExactly("set server web/srv1 state maint");
        SlotPlan crowded = plan(two, List.of(ready(1, 1), unused(2)));
        assertThat(commands(changes(crowded))).isEqualTo(commands(plan.additions()));
        assertThat(crowded.isMakingRoom()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"'', true", "on_empty: drop, false", "single_writer: true, false"})
    void keepsSomeOldServersWhileNoSuccessorHasSlot(String settings, boolean keeps) {
        SlotPlan plan = new SlotPlanner(
                        service(settings), Admission.IMMEDIATE, Set.of(), pool(ready(1, 1), ready(2, 2)))
                .plan(List.of(instance(3)));
        assertThat(commands(plan.removals())).contains("set server web/srv2 state maint");
        assertThat(commands(plan.removals()).contains("set server web/srv1 state maint"))
                .isNotEqualTo(keeps);
        assertThat(plan.isBridging()).isEqualTo(keeps);
    }

    @Test
    void doesNotKeepCriticalServerWhileSuccessorAwaitsItsCheck() {
        var pool = new SlotPlan.Pool(
                List.of(ready(1, 1), unused(2)), _ -> false, new SlotHistory(), 1, Set.of(endpoint(1)));
        SlotPlan plan = new SlotPlanner(SLOTS, Admission.AFTER_CHECK, Set.of(), pool).plan(List.of(instance(2)));
        assertThat(commands(changes(plan))).contains("set server web/srv1 state maint");
    }

    @Test
    void doesNotKeepServerWhoseWeightBecomesZero() {
        List<DesiredServer> instances = List.of(new DesiredServer(endpoint(1), 0, false, "n1/w1"), instance(2));
        SlotPlan plan = new SlotPlanner(SLOTS, Admission.IMMEDIATE, Set.of(), pool(ready(1, 1))).plan(instances);
        assertThat(commands(changes(plan))).containsExactly("set server web/srv1 weight 0");
    }

    @ParameterizedTest
    @CsvSource({"keep, 0, false", "keep, 17, true", "drop, 0, true"})
    void keepsLastServerUntilItsReplacementHasBeenChecked(String onEmpty, int checkStatus, boolean isRemoved) {
        var replacement = new Slot(3, 2, "srv2", endpoint(2), 4, 0, 1, 1, checkStatus, false, 0);
        SlotPlan plan = new SlotPlanner(
                        service("on_empty: " + onEmpty),
                        Admission.AFTER_CHECK,
                        Set.of(),
                        pool(ready(1, 1), replacement))
                .plan(List.of(instance(2)));
        assertThat(commands(changes(plan)))
                .isEqualTo(isRemoved ? List.of("set server web/srv1 state maint") : List.of());
    }

    @Test
    void closesConnectionsOfExpiredInstanceImmediately() {
        assertThat(commands(
                        plan(List.of(), List.of(maintenance(1, 200, 0)), "srv1").cleanups()))
                .containsExactly("shutdown sessions server web/srv1");
    }

    @Test
    void agentCheckControlsServerUnlessDraining() {
        Slot agentEnabled = new Slot(3, 1, "srv1", endpoint(1), 8, 2, 50, 5, 0, false, 0x16);
        assertThat(changes(plan(List.of(instance(1)), List.of(agentEnabled)))).isEmpty();
        DesiredServer draining = new DesiredServer(endpoint(1), 1, true, "n1/w1");
        assertThat(commands(plan(List.of(draining), List.of(agentEnabled)).removals()))
                .containsExactly("disable agent web/srv1", "set server web/srv1 state drain");
        Slot agentDisabled = new Slot(3, 1, "srv1", endpoint(1), 8, 2, 50, 5, 0, false, 0x12);
        assertThat(changes(plan(List.of(draining), List.of(agentDisabled)))).isEmpty();
        assertThat(commands(plan(List.of(instance(1)), List.of(agentDisabled)).additions()))
                .containsExactly(
                        "set server web/srv1 weight 100%",
                        "enable agent web/srv1", "set server web/srv1 agent up", "set server web/srv1 state ready");
        Slot unused = new Slot(3, 1, "srv1", Endpoint.UNUSED, 5, 0, 1, 5, 0, false, 0x16);
        assertThat(commands(plan(List.of(), List.of(unused)).removals()))
                .containsExactly("disable agent web/srv1", "set server web/srv1 state maint");
    }

    /**
     * Applies one plan to a random initial state. Afterward, the servers in service must be exactly the desired
     * instances that were given a slot. The plan must not reuse a slot that still has connections.
     */
    @Test
    void convergesFromRandomStateInOnePlan() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        for (int round = 0; round < 2000; round++) {
            List<Slot> slots = new ArrayList<>();
            Set<String> connected = new HashSet<>();
            int count = random.nextInt(1, 12);
            for (int number = 1; number <= count; number++) {
                int lastOctet = random.nextInt(1, 10);
                int admin = new int[] {0, 4, 1, 5, 8, 12, 0x20}[random.nextInt(7)];
                Endpoint address = random.nextInt(3) == 0 ? Endpoint.UNUSED : endpoint(lastOctet);
                slots.add(new Slot(
                        3,
                        number,
                        "srv" + number,
                        address,
                        admin,
                        2,
                        random.nextInt(3),
                        random.nextInt(60),
                        0,
                        false,
                        0));
                if (random.nextInt(4) == 0) {
                    connected.add("srv" + number);
                }
            }
            List<DesiredServer> instances = new ArrayList<>();
            for (int lastOctet = 1; lastOctet < 10; lastOctet++) {
                if (random.nextBoolean()) {
                    instances.add(new DesiredServer(
                            endpoint(lastOctet), random.nextInt(3), random.nextInt(4) == 0, "n1/w" + lastOctet));
                }
            }
            SlotPlan plan = plan(instances, slots, connected.toArray(String[]::new));
            List<Slot> after = simulate(slots, plan, connected, "seed " + seed);
            Map<Endpoint, DesiredServer> expected = new HashMap<>();
            instances.forEach(desiredServer -> expected.put(desiredServer.endpoint(), desiredServer));
            plan.unplaced().forEach(desiredServer -> expected.remove(desiredServer.endpoint()));
            List<Slot> serving = after.stream().filter(Slot::isInService).toList();
            assertThat(serving)
                    .as("seed %d", seed)
                    .extracting(Slot::endpoint)
                    .containsExactlyInAnyOrderElementsOf(expected.keySet());
            for (Slot slot : serving) {
                DesiredServer desiredServer = expected.get(slot.endpoint());
                assertThat(desiredServer.draining() || slot.weight() == desiredServer.weight())
                        .as("seed %d", seed)
                        .isTrue();
                assertThat(slot.isDraining()).as("seed %d", seed).isEqualTo(desiredServer.draining());
            }
            // If the first plan placed every instance, a second plan must have nothing to add. If some instances were
            // left unplaced, a second plan may put them into the slots that the first plan freed.
            if (plan.unplaced().isEmpty()) {
                assertThat(plan(instances, after, connected.toArray(String[]::new))
                                .additions())
                        .as("seed %d", seed)
                        .isEmpty();
            }
        }
    }

    /** Simulates HAProxy, and returns the slots after the plan has been applied. */
    private static List<Slot> simulate(List<Slot> slots, SlotPlan plan, Set<String> connected, String seed) {
        Map<String, Slot> byName = new LinkedHashMap<>();
        slots.forEach(slot -> byName.put(slot.name(), slot));
        for (String command : commands(changes(plan))) {
            String[] words = command.split("[ /]");
            if (words[0].equals("set")) {
                Slot slot = byName.get(words[3]);
                byName.put(slot.name(), simulate(slot, words, connected, seed));
            }
        }
        return List.copyOf(byName.values());
    }

    private static Slot simulate(Slot slot, String[] words, Set<String> connected, String seed) {
        Endpoint address = slot.endpoint();
        int admin = slot.admin();
        int weight = slot.weight();
        switch (words[4]) {
            case "addr" -> {
                assertThat(slot.isInService()).as(seed).isFalse();
                assertThat(slot.isUnused() || !connected.contains(slot.name()))
                        .as(seed)
                        .isTrue();
                address = new Endpoint(InetAddress.ofLiteral(words[5]), Integer.parseInt(words[7]));
            }
            case "weight" -> weight = words[5].equals("100%") ? 1 : Integer.parseInt(words[5]);
            default ->
                admin = (admin & 4)
                        | switch (words[5]) {
                            case "maint" -> 1;
                            case "drain" -> 8;
                            default -> 0;
                        };
        }
        return new Slot(
                slot.backendId(),
                slot.id(),
                slot.name(),
                address,
                admin,
                slot.operational(),
                weight,
                slot.sinceChange(),
                0,
                false,
                0);
    }
}
