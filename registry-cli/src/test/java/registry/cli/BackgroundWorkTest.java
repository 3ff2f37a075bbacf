package registry.cli;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaCodeUnit;
import com.tngtech.archunit.core.domain.JavaFieldAccess;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * Keeps background work on {@link Loop} and time on {@link Clock}, in this module and in all modules that it depends
 * on. See {@code docs/internals/concurrency.md}. The module registry-haproxy has its own rules.
 */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry", importOptions = ImportOption.DoNotIncludeTests.class)
class BackgroundWorkTest {
    private static final String STARTS_PLATFORM_THREAD = "Thread\\.(ofPlatform|<init>)|Timer\\.<init>|ForkJoinPool\\..*"
            + "|\\w*ThreadPoolExecutor\\.<init>|Executors\\.new(?!Virtual).*";
    private static final String STARTS_VIRTUAL_THREAD =
            "Thread\\.(ofVirtual|startVirtualThread)|Executors\\.newVirtual.*";
    private static final String USES_SYSTEM_TIME =
            "System\\.(nanoTime|currentTimeMillis)|(Instant|\\w+DateTime)\\.now|(InstantSource|Clock)\\.system.*"
                    + "|(Thread|TimeUnit)\\.sleep|LockSupport\\.parkNanos";

    private static final Set<String> PLATFORM_THREAD_OWNERS = Set.of(
            // Thread pools
            "SystemClock",
            "PlatformThreadPool",
            "AsyncLogStream",
            "GceSource",
            "SystemResolver",
            // Listeners and timers that must run while all carrier threads are busy
            "AuthenticatingServerSocket",
            "Connections",
            "DnsServer",
            "FairScheduler",
            "GossipEventLoop",
            "GossipMembership",
            "GossipUdp",
            "Transport",
            // The output of commands, which may be endless
            "DockerCheck",
            "OutputTail",
            // A lookup that may hang, and that its caller abandons after a timeout
            "AutoJoinEntry",
            // The threads that JRaft needs
            "JraftNode",
            "RaftConnections",
            "SnapshotDownloader",
            // The terminal, signals and standard input
            "GracefulShutdown",
            "Progress",
            "TerminatingHandler",
            "TestClusterCommand",
            "TestCommandReader");

    private static final Set<String> VIRTUAL_THREAD_OWNERS = Set.of(
            "SystemClock",
            // Requests
            "BlockingQueries",
            "ControlApi",
            "DatacenterFailoverClient",
            "DnsServer",
            "GceSource",
            "HttpApi",
            "JraftNode",
            "RpcServer",
            "ServerClient",
            "ThrottledBody",
            // Checks and watches
            "AclCache",
            "AgentCache",
            "CheckScheduler",
            "LockCommand",
            "LockSession",
            "OutboundRequest",
            "TcpDialer",
            "WatchRunner",
            // Connections
            "AuthenticatingServerSocket",
            "GossipSocket",
            "GossipSockets",
            "GossipTcp",
            "PeerDialer",
            "RpcProtocols",
            "ServerStatusPoller",
            "TlsSelfTest",
            "Transport");

    @ArchTest
    static final ArchRule onlyListedClassesStartPlatformThreads = noClasses()
            .that(areNotIn(PLATFORM_THREAD_OWNERS))
            .should()
            .accessTargetWhere(isJdkMember(STARTS_PLATFORM_THREAD))
            .because("background work runs on a Loop");

    @ArchTest
    static final ArchRule onlyListedClassesStartVirtualThreads = noClasses()
            .that(areNotIn(VIRTUAL_THREAD_OWNERS))
            .should()
            .accessTargetWhere(isJdkMember(STARTS_VIRTUAL_THREAD))
            .because("background work runs on a Loop");

    /** The listed classes check their condition directly before they park, or park only briefly. */
    @ArchTest
    static final ArchRule onlyListedClassesUnparkThreads = noClasses()
            .that(areNotIn(Set.of("Connections", "FairScheduler", "GossipEventLoop")))
            .should()
            .accessTargetWhere(isJdkMember("LockSupport\\.unpark"))
            .because("any other wait of the thread would consume the wakeup");

    /** Such a class may select the system clock only to create an instance of itself. */
    @ArchTest
    static void classThatIsGivenClockUsesNoOtherOne(JavaClasses classes) {
        Set<String> given = classes.stream()
                .filter(type -> type.getConstructors().stream().anyMatch(BackgroundWorkTest::takesClock))
                .map(BackgroundWorkTest::topLevelName)
                .collect(Collectors.toSet());
        assertThat(given).contains("AgentCache", "LeaderLoop", "LocalState");
        // These two measure durations: a real wait for a thread, and a latency for a metric.
        given.removeAll(Set.of("Loop", "Series"));

        assertThat(systemClockAccesses(classes)
                        .filter(access -> given.contains(topLevelName(access.getOriginOwner())))
                        .filter(access -> !isDefaultClock(access)))
                .isEmpty();
    }

    private static Stream<JavaAccess<?>> systemClockAccesses(JavaClasses classes) {
        Predicate<JavaAccess<?>> isSystemTime = isJdkMember(USES_SYSTEM_TIME);
        return classes.stream()
                .filter(type -> !type.isEquivalentTo(Clock.class))
                .flatMap(type -> type.getAccessesFromSelf().stream())
                .filter(isSystemTime.or(BackgroundWorkTest::isClockConstant));
    }

    private static boolean isClockConstant(JavaAccess<?> access) {
        return access instanceof JavaFieldAccess && access.getTargetOwner().isEquivalentTo(Clock.class);
    }

    private static boolean isDefaultClock(JavaAccess<?> access) {
        JavaCodeUnit origin = access.getOrigin();
        return isClockConstant(access)
                && !takesClock(origin)
                && origin.getConstructorCallsFromSelf().stream()
                        .anyMatch(call -> call.getTargetOwner().equals(origin.getOwner()));
    }

    private static boolean takesClock(JavaCodeUnit code) {
        return code.getRawParameterTypes().stream().anyMatch(type -> type.isEquivalentTo(Clock.class));
    }

    private static DescribedPredicate<JavaClass> areNotIn(Set<String> names) {
        return describe("are not listed", type -> !names.contains(topLevelName(type)));
    }

    private static String topLevelName(JavaClass type) {
        return type.getEnclosingClass().map(BackgroundWorkTest::topLevelName).orElse(type.getSimpleName());
    }

    private static DescribedPredicate<JavaAccess<?>> isJdkMember(String regex) {
        var pattern = Pattern.compile("java\\.[a-z.]+(" + regex + ")");
        return describe(
                "the target is " + regex,
                access -> pattern.matcher(access.getTargetOwner().getName() + "." + access.getName())
                        .matches());
    }
}
