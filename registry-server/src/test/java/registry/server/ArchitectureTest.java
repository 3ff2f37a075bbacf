package registry.server;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.AccessTarget;
import com.tngtech.archunit.core.domain.JavaCall;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.Set;
import registry.common.task.Clock;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.state.Deterministic;
import registry.server.state.Op;

/** The rules for dependencies between the server's packages, and for the determinism of the state machine. */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry.server", importOptions = ImportOption.DoNotIncludeTests.class)
class ArchitectureTest {
    private static final Set<String> NONDETERMINISTIC_METHODS =
            Set.of("now", "currentTimeMillis", "nanoTime", "randomUUID", "systemUTC", "systemDefaultZone");

    @ArchTest
    static final ArchRule packagesHaveNoCycles =
            slices().matching("registry.server.(**)").should().beFreeOfCycles();

    /** The root package assembles the others, so none of them may depend on it. */
    @ArchTest
    static final ArchRule subpackagesDoNotDependOnRoot = noClasses()
            .that()
            .resideInAPackage("registry.server.*..")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("registry.server");

    /** The import and export of Consul's data build on the server, which must not know their formats. */
    @ArchTest
    static final ArchRule serverDoesNotDependOnConsulFormats = noClasses()
            .should()
            .dependOnClassesThat()
            .resideInAnyPackage("registry.consul..", "org.msgpack..", "org.apache.commons.compress..");

    @ArchTest
    static final ArchRule stateDependsOnlyOnAllowedPackages = classes()
            .that()
            .resideInAPackage("registry.server.state..")
            .should()
            .onlyDependOnClassesThat(resideInAnyPackage(
                    "java..",
                    "registry.server.state..",
                    "registry.api..",
                    "registry.common..",
                    "org.pcollections..",
                    "com.google.errorprone.annotations..",
                    "com.fasterxml.jackson.annotation..",
                    "tools.jackson..",
                    "org.jspecify.."));

    @ArchTest
    static final ArchRule featuresDoNotDependOnFsmOrLeader = noClasses()
            .that()
            .resideInAnyPackage(
                    "registry.server.catalog..",
                    "registry.server.health",
                    "registry.server.kv..",
                    "registry.server.preparedquery..",
                    "registry.server.session..",
                    "registry.server.txn..")
            .should()
            .dependOnClassesThat()
            .resideInAnyPackage("registry.server.fsm..", "registry.server.leader..", "registry.server.members..");

    @ArchTest
    static final ArchRule serverDoesNotDependOnHttpServer =
            noClasses().should().dependOnClassesThat().resideInAnyPackage("io.javalin..", "org.eclipse.jetty..");

    @ArchTest
    static final ArchRule onlyRaftPackageUsesJraft = noClasses()
            .that()
            .resideOutsideOfPackage("registry.server.raft..")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("com.alipay..");

    /**
     * Forbids two unsafe JRaft features:
     *
     * <ul>
     *   <li>Changing several peers at once. A ReadIndex request checks only a quorum of the newest configuration. After
     *       such a change, that quorum may not overlap a quorum of the old configuration.
     *   <li>Lease-based reads. If a clock stops, two servers can both serve reads as the leader.
     * </ul>
     */
    @ArchTest
    static final ArchRule unsafeJraftFeaturesAreNotUsed = noClasses()
            .should()
            .accessTargetWhere(describe(
                    "the target changes several peers at once or relies on a leader lease",
                    access -> Set.of("changePeers", "resetPeers", "resetLearners", "ReadOnlyLeaseBased")
                            .contains(access.getTarget().getName())));

    @ArchTest
    static final ArchRule socketsAreLeftToTheTransport = noClasses()
            .should()
            .dependOnClassesThat(describe(
                    "are sockets",
                    type -> (type.getName().startsWith("java.net.Socket")
                                    && !type.getName().contains("Address")
                                    && !type.getName().endsWith("Exception"))
                            || type.getName().equals("java.net.ServerSocket")
                            || type.getName().equals("java.net.DatagramSocket")
                            || type.getName().startsWith("javax.net.ssl.SSLSocket")
                            || type.getName().matches("java\\.nio\\.channels\\..*SocketChannel")));

    @ArchTest
    static final ArchRule onlyNodeStoreAndRaftLogUseRocksDb = noClasses()
            .that(describe(
                    "are not NodeStore or RaftLog",
                    type -> !type.getName()
                            .matches("registry\\.server\\.(storage\\.NodeStore|raft\\.RaftLog)(\\$.*)?")))
            .should()
            .dependOnClassesThat()
            .resideInAPackage("org.rocksdb..");

    /**
     * Forbids reading a clock or generating random values while a command is applied. A command must have the same
     * effect on every server, so the leader supplies any timestamps and random values that the command needs.
     */
    @ArchTest
    static final ArchRule fsmPathHasNoClock = noClasses()
            .that(onFsmPath())
            .should()
            .accessTargetWhere(describe("the target reads a clock or generates random values", access -> {
                AccessTarget target = access.getTarget();
                return target.getOwner().getPackageName().startsWith("java.")
                        && (NONDETERMINISTIC_METHODS.contains(target.getName())
                                || target.getFullName().startsWith("java.lang.Math.random"));
            }));

    @ArchTest
    static final ArchRule fsmPathHasNoRandomness = noClasses()
            .that(onFsmPath())
            .should()
            .dependOnClassesThat(describe(
                    "are clocks or random generators",
                    type -> Set.of(
                                            "java.time.Clock",
                                            "java.time.InstantSource",
                                            "java.util.Random",
                                            "java.util.SplittableRandom",
                                            "java.security.SecureRandom",
                                            "java.util.concurrent.ThreadLocalRandom")
                                    .contains(type.getName())
                            || type.getPackageName().equals("java.util.random")));

    /** The exempt classes read the clock on the leader, to put the time into new commands. */
    @ArchTest
    static final ArchRule fsmPathHasNoInjectedClock = noClasses()
            .that(onFsmPath())
            .and()
            .doNotBelongToAnyOf(Fsm.class, LogProposer.class)
            .should()
            .dependOnClassesThat()
            .areAssignableTo(Clock.class);

    /**
     * Deterministic code may call other server code only if that code is also deterministic. Otherwise, a helper
     * without {@code @Deterministic} would escape the determinism rules.
     */
    @ArchTest
    static final ArchRule deterministicCodeCallsOnlyDeterministicCode = noClasses()
            .that(onFsmPath())
            .and()
            .resideOutsideOfPackage("registry.server.fsm..")
            .should()
            .callCodeUnitWhere(describe(
                    "the target is server code that is not @Deterministic", ArchitectureTest::leavesDeterministicCode));

    private static boolean leavesDeterministicCode(JavaCall<?> call) {
        JavaClass owner = call.getTargetOwner().getBaseComponentType();
        boolean isRecordAccessor =
                owner.isRecord() && owner.tryGetField(call.getName()).isPresent();
        return owner.getPackageName().startsWith("registry.server.")
                && !isRecordAccessor
                && !onFsmPath().test(owner);
    }

    private static DescribedPredicate<JavaClass> onFsmPath() {
        return resideInAnyPackage("registry.server.state..", "registry.server.fsm..")
                .or(describe("are commands or @Deterministic", ArchitectureTest::isDeterministic))
                .as("run while a command is applied");
    }

    private static boolean isDeterministic(JavaClass type) {
        return type.isAssignableTo(Op.class)
                || type.isAnnotatedWith(Deterministic.class)
                || type.getEnclosingClass()
                        .filter(ArchitectureTest::isDeterministic)
                        .isPresent();
    }
}
