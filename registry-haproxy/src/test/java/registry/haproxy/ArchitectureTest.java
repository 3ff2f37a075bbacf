package registry.haproxy;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.regex.Pattern;
import registry.common.task.Clock;

/**
 * Dependency rules for the controller's packages. They enforce the layering of the packages, and keep the controller an
 * ordinary client of the registry's public API.
 */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry.haproxy", importOptions = ImportOption.DoNotIncludeTests.class)
class ArchitectureTest {
    @ArchTest
    static final ArchRule packagesHaveNoCycles =
            slices().matching("registry.haproxy.(*)..").should().beFreeOfCycles();

    /** The root package wires the other packages together, so none of them may depend on it. */
    @ArchTest
    static final ArchRule subpackagesDoNotDependOnRoot = noClasses()
            .that()
            .resideInAPackage("registry.haproxy.*..")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("registry.haproxy");

    /** Configuration and catalog logic must be testable without HAProxy. */
    @ArchTest
    static final ArchRule configAndCatalogDoNotDependOnHaproxyRuntime = noClasses()
            .that()
            .resideInAnyPackage("registry.haproxy.config", "registry.haproxy.catalog")
            .should()
            .dependOnClassesThat()
            .resideInAnyPackage(
                    "registry.haproxy.runtime",
                    "registry.haproxy.render",
                    "registry.haproxy.reload",
                    "registry.haproxy.status",
                    "registry.haproxy.reconcile");

    @ArchTest
    static final ArchRule doesNotUseAgentInternals = noClasses()
            .should()
            .dependOnClassesThat()
            .resideInAnyPackage(
                    "registry.common.acl",
                    "registry.common.encryption",
                    "registry.common.filter",
                    "registry.common.identity");

    @ArchTest
    static final ArchRule onlyCommandsUseTheCommandLineLibrary = noClasses()
            .that()
            .resideOutsideOfPackage("registry.haproxy")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("registry.common.cli..");

    /** The listed classes run watches, HTTP requests and the shutdown hook. */
    @ArchTest
    static final ArchRule onlyListedClassesStartThreads = noClasses()
            .that()
            .haveNameNotMatching(".*\\.(CatalogWatches|HaproxyController|RunCommand|StatusServer)")
            .should()
            .accessTargetWhere(
                    isJdkMember(
                            "Thread\\.(of\\w+|startVirtualThread|<init>)|Executors\\.new.*|(Timer|ForkJoinPool|\\w*ThreadPoolExecutor)\\.<init>"))
            .because("background work runs on a Loop");

    /** Only the status pages read the system time. */
    @ArchTest
    static final ArchRule backgroundTasksUseOnlyTheirClock = noClasses()
            .that()
            .haveNameNotMatching(".*\\.(StatusBoard|StatusServer)")
            .should()
            .accessTargetWhere(
                    isJdkMember(
                            "System\\.(nanoTime|currentTimeMillis)|Instant\\.now|(InstantSource|Clock)\\.system.*|(Thread|TimeUnit)\\.sleep|LockSupport\\.parkNanos"));

    /** These classes create components, or start a thread. All others are given their clock. */
    @ArchTest
    static final ArchRule onlyListedClassesSelectSystemClock = noClasses()
            .that()
            .haveNameNotMatching(".*\\.(CatalogWatches|DesiredState|HaproxyController|ReloadCommand)")
            .should()
            .accessFieldWhere(describe(
                    "it is a system clock", access -> access.getTargetOwner().isEquivalentTo(Clock.class)));

    @ArchTest
    static final ArchRule noClassUnparksThreads =
            noClasses().should().accessTargetWhere(isJdkMember("LockSupport\\.unpark"));

    @ArchTest
    static final ArchRule noClassStartsProcessesThroughTheJdk = noClasses()
            .should()
            .accessTargetWhere(isJdkMember("ProcessBuilder\\.start.*|Runtime\\.exec"))
            .because("ChildProcess starts them; see docs/internals/adr/0010-process-launch.md");

    @ArchTest
    static final ArchRule dependsOnlyOnPublicApi = classes()
            .should()
            .onlyDependOnClassesThat(resideInAnyPackage(
                    "java..",
                    "com.sun.net.httpserver..",
                    "javax..",
                    "registry.haproxy..",
                    "registry.api..",
                    "registry.common..",
                    "com.fasterxml.jackson.annotation..",
                    "tools.jackson..",
                    "org.snakeyaml.engine..",
                    "org.slf4j..",
                    "ch.qos.logback..",
                    "com.google.errorprone.annotations..",
                    "org.jspecify.."));

    private static DescribedPredicate<JavaAccess<?>> isJdkMember(String regex) {
        var pattern = Pattern.compile("java\\.[a-z.]+(" + regex + ")");
        return describe(
                "the target is " + regex,
                access -> pattern.matcher(access.getTargetOwner().getName() + "." + access.getName())
                        .matches());
    }
}
