package registry.cli;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * Keeps background work on {@link Loop}, in this module and in all modules that it depends on. See
 * {@code docs/internals/concurrency.md}. The module registry-haproxy has its own rules.
 */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry", importOptions = ImportOption.DoNotIncludeTests.class)
class BackgroundWorkTest {
    private static final String STARTS_PLATFORM_THREAD =
            "Thread\\.(ofPlatform|<init>)|Timer\\.<init>|ForkJoinPool\\..*"
                    + "|\\w*ThreadPoolExecutor\\.<init>|Executors\\.new(?!Virtual).*";
    private static final String STARTS_VIRTUAL_THREAD =
            "Thread\\.(ofVirtual|startVirtualThread)|Executors\\.newVirtual.*";
    private static final String USES_SYSTEM_TIME =
            "System\\.(nanoTime|currentTimeMillis)|Instant\\.now|(InstantSource|Clock)\\.system.*"
                    + "|(Thread|TimeUnit)\\.sleep|LockSupport\\.parkNanos";

    private static final Set<String> PLATFORM_THREAD_OWNERS =
            Set.of(
                    // Thread pools
                    "SystemClock",
                    "DiskIo",
                    "AsyncLogStream",
                    "ExpensiveWork",
                    "TcpDialer",
                    "SystemResolver",
                    // Listeners and timers that must run while all carrier threads are busy
                    "AuthenticatingServerSocket",
                    "Connections",
                    "DnsServer",
                    "FairScheduler",
                    "GossipEventLoop",
                    "GossipMembership",
                    "GossipUdp",
                    "KeyringManager",
                    "Transport",
                    // The output of commands, which may be endless
                    "DockerCheck",
                    "OutputTail",
                    // The threads that JRaft needs
                    "JraftNode",
                    "JraftOptions",
                    "RaftConnections",
                    "SnapshotDownloader",
                    // The terminal, signals and standard input
                    "GracefulShutdown",
                    "Progress",
                    "TestClusterCommand",
                    "TestCommandReader");

    private static final Set<String> VIRTUAL_THREAD_OWNERS =
            Set.of(
                    "SystemClock",
                    // Requests
                    "BlockingQueries",
                    "ControlApi",
                    "DatacenterFailoverClient",
                    "DnsServer",
                    "HttpApi",
                    "JraftNode",
                    "RpcServer",
                    "ServerClient",
                    "ThrottledBody",
                    // Checks and watches
                    "AgentCache",
                    "CheckScheduler",
                    "HttpCheckClient",
                    "LockCommand",
                    "LockSession",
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
                    "Transport");

    /** The classes that use a {@link Clock} but also wait or measure time on their own threads. */
    private static final Set<String> SYSTEM_TIME_USERS =
            Set.of(
                    "CheckSocket",
                    "Loop",
                    "SystemClock",
                    "GossipEventLoop",
                    "HealthWatch",
                    "RetryingServerClient",
                    "Series");

    @ArchTest
    static final ArchRule onlyListedClassesStartPlatformThreads =
            noClasses()
                    .that(areNotIn(PLATFORM_THREAD_OWNERS))
                    .should()
                    .accessTargetWhere(isJdkMember(STARTS_PLATFORM_THREAD))
                    .because("background work runs on a Loop");

    @ArchTest
    static final ArchRule onlyListedClassesStartVirtualThreads =
            noClasses()
                    .that(areNotIn(VIRTUAL_THREAD_OWNERS))
                    .should()
                    .accessTargetWhere(isJdkMember(STARTS_VIRTUAL_THREAD))
                    .because("background work runs on a Loop");

    @ArchTest
    static void backgroundTasksUseOnlyTheirClock(JavaClasses classes) {
        Set<String> tasks =
                classes.stream()
                        .filter(type ->
                                type.getDirectDependenciesFromSelf().stream()
                                        .anyMatch(use -> isLoopOrClock(use.getTargetClass())))
                        .map(BackgroundWorkTest::topLevelName)
                        .collect(Collectors.toSet());
        assertThat(tasks).contains("LeaderLoop", "HostMonitor", "BackgroundWriter");
        noClasses()
                .that(describe("use Loop or Clock", type -> tasks.contains(topLevelName(type))))
                .and(areNotIn(SYSTEM_TIME_USERS))
                .should()
                .accessTargetWhere(isJdkMember(USES_SYSTEM_TIME))
                .check(classes);
    }

    private static boolean isLoopOrClock(JavaClass type) {
        return type.isEquivalentTo(Loop.class) || type.isEquivalentTo(Clock.class);
    }

    private static DescribedPredicate<JavaClass> areNotIn(Set<String> names) {
        return describe("are not listed", type -> !names.contains(topLevelName(type)));
    }

    private static String topLevelName(JavaClass type) {
        return type.getEnclosingClass()
                .map(BackgroundWorkTest::topLevelName)
                .orElse(type.getSimpleName());
    }

    private static DescribedPredicate<JavaAccess<?>> isJdkMember(String regex) {
        var pattern = Pattern.compile("java\\.[a-z.]+(" + regex + ")");
        return describe(
                "the target is " + regex,
                access ->
                        pattern.matcher(access.getTargetOwner().getName() + "." + access.getName())
                                .matches());
    }
}
