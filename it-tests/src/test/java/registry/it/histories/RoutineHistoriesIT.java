package registry.it.histories;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.histories.Routine.Step;
import registry.it.histories.Setup.Acls;
import registry.it.histories.Setup.Protocol;
import registry.it.histories.Setup.Service;
import registry.it.histories.Setup.Stickiness;
import registry.testsupport.RequiresPrograms;

/** Tests that routine operations cost no request and raise no alarm. {@link RoutineHistory} has the checks. */
@RequiresPrograms({"haproxy", "openssl"})
final class RoutineHistoriesIT {
    private static final int RANDOM_STEPS = 10;

    @Test
    void upgradeAndChangedChecksCostNoRequestAndRaiseNoAlarm() throws Exception {
        var setup = new Setup(
                /* servers= */ 1,
                /* clients= */ 1,
                /* balancerHost= */ 0,
                Acls.AUTOMATIC_IDENTITY,
                /* hasTls= */ false,
                /* startsOnEarlierVersion= */ true,
                List.of(
                        new Service("web", 8001, Protocol.HTTP, 1, Stickiness.NONE, /* hasBackup= */ true),
                        new Service("db", 8002, Protocol.TCP, 2, Stickiness.STICK_TABLE, /* hasBackup= */ false)));

        RoutineHistory.run(
                "fixed",
                /* seed= */ 1,
                setup,
                List.of(Step.UPGRADE, Step.ADD_SLOW_CHECK, Step.RENAME_CHECK, Step.ROTATE_TOKEN, Step.GROW_BACKEND));
    }

    @Test
    @Tag("soak")
    void randomStepsCostNoRequestAndRaiseNoAlarm() throws Exception {
        Histories.runAll(seed -> {
            var choices = new Choices(seed);
            List<Step> steps = Histories.steps(Step.class, randomSteps(choices));
            Setup setup = Setup.random(choices, steps);
            RoutineHistory.run(Long.toString(seed), choices.random().nextLong(), setup, steps);
        });
    }

    /** Returns random steps. An upgrade comes early, and other steps follow it while the versions are mixed. */
    private static List<Step> randomSteps(Choices choices) {
        var steps = new ArrayList<>(Stream.generate(() -> choices.oneOf(Step.values()))
                .filter(step -> step != Step.UPGRADE)
                .limit(RANDOM_STEPS)
                .toList());
        if (choices.chance(25)) {
            steps.add(0, Step.UPGRADE);
            steps.add(2, Step.UPGRADE);
        }
        return steps;
    }
}
