package registry.agent;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.core.domain.AccessTarget;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.ThreadLocalRandom;
import registry.common.acl.Authorizer;
import registry.server.ServerRoutes;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;
import registry.server.rpc.ServerRoute;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotArchive;

/**
 * Dependency rules for the agent's packages. Libraries such as Jetty, JGroups and RocksDB are confined to the code that
 * adapts them.
 */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry.agent", importOptions = ImportOption.DoNotIncludeTests.class)
class ArchitectureTest {
    private static final String[] REQUEST_HANDLING = {
        "registry.agent.http..",
        "registry.agent.dns..",
        "registry.agent.check..",
        "registry.agent.outbound..",
        "registry.agent.gossip.."
    };

    private static final List<Class<?>> SERVER_FACADE = List.of(
            ServerRoute.class,
            ServerRoutes.class,
            ServerConfig.class,
            AclConfig.class,
            RestoreUploader.class,
            SnapshotArchive.class);

    @ArchTest
    static final ArchRule packagesHaveNoCycles =
            slices().matching("registry.agent.(*)..").should().beFreeOfCycles();

    @ArchTest
    static final ArchRule subpackagesDoNotDependOnRoot = isRoot("registry.agent");

    @ArchTest
    static final ArchRule httpPackagesHaveNoCycles =
            slices().matching("registry.agent.http.(*)..").should().beFreeOfCycles();

    @ArchTest
    static final ArchRule httpSubpackagesDoNotDependOnHttpRoot = isRoot("registry.agent.http");

    @ArchTest
    static final ArchRule gossipPackagesHaveNoCycles =
            slices().matching("registry.agent.gossip.(*)..").should().beFreeOfCycles();

    @ArchTest
    static final ArchRule gossipSubpackagesDoNotDependOnGossipRoot = isRoot("registry.agent.gossip");

    @ArchTest
    static final ArchRule webServerStaysInHttp = onlyIn("http", "io.javalin..", "jakarta.servlet..", "kotlin..");

    /**
     * The rule that confines Jetty to the HTTP packages. The HTTP/2 client for health checks is exempt, because it uses
     * Jetty's frame parser and generator.
     */
    @ArchTest
    static final ArchRule jettyStaysInHttpAndTheHttp2Client = noClasses()
            .that()
            .resideOutsideOfPackage("registry.agent.http..")
            .and()
            .haveNameNotMatching("registry.agent.check.(Http2Connection.*|GrpcCheck)")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("org.eclipse.jetty..");

    @ArchTest
    static final ArchRule routesDoNotDependOnWebServer = noClasses()
            .that()
            .resideInAnyPackage(
                    "registry.agent.http.route..", "registry.agent.http.forward..", "registry.agent.http.local..")
            .should()
            .dependOnClassesThat()
            .resideInAnyPackage("io.javalin..", "org.eclipse.jetty..");

    /**
     * The rule that forbids predictable random number generators in the classes that create DNS query IDs and secrets.
     * An attacker must not be able to guess those values.
     */
    @ArchTest
    static final ArchRule securityCodeUsesNoPredictableRandomNumbers = noClasses()
            .that()
            .haveNameMatching("registry\\.agent\\.(dns\\.Recursors|token\\.|gossip\\.encryption\\.).*")
            .should()
            .accessClassesThat()
            .belongToAnyOf(Random.class, SplittableRandom.class, ThreadLocalRandom.class);

    /** A route passes its caller's permissions to the local state, and never a substitute. */
    @ArchTest
    static final ArchRule localRoutesDoNotBypassAuthorization = noClasses()
            .that()
            .resideInAnyPackage("registry.agent.http.local..", "registry.agent.local..")
            .should()
            .accessField(Authorizer.class, "ALLOW_ALL");

    @ArchTest
    static final ArchRule onlyLoaderAndReaperHaveTheAgentsAuthority = noClasses()
            .that()
            .haveNameNotMatching(".*\\.(Authority.Agent|Registrant|DefinitionLoader|CriticalServiceReaper)")
            .should()
            .accessTargetWhere(describe(
                    "the target has the agent's own authority",
                    access -> access.getTarget()
                            .getFullName()
                            .matches(".*\\.(Authority.Agent\\..*|Registrant\\.(RELOAD|startup.*))")));

    @ArchTest
    static final ArchRule dnsLibraryStaysInDns = onlyIn("dns", "org.xbill..");

    @ArchTest
    static final ArchRule jgroupsStaysInGossip = onlyIn("gossip", "org.jgroups..");

    @ArchTest
    static final ArchRule agentDoesNotUseJraft = nowhere("com.alipay..");

    @ArchTest
    static final ArchRule onlyLocalStoreUsesRocksDb = noClasses()
            .that(describe(
                    "are not LocalStore",
                    type -> !type.getName().matches("registry\\.agent\\.local\\.LocalStore(\\$.*)?")))
            .should()
            .dependOnClassesThat()
            .resideInAPackage("org.rocksdb..");

    /**
     * Request-handling code also runs on client agents, so it must not access a server's state, Raft or storage. The
     * exceptions are route constants and the classes listed in {@link #SERVER_FACADE}.
     */
    @ArchTest
    static final ArchRule requestHandlingUsesOnlyRoutesAndTheServerFacade = noClasses()
            .that()
            .resideInAnyPackage(REQUEST_HANDLING)
            .should()
            .dependOnClassesThat(describe(
                    "are internal to the server", type -> isServerClass(type) && !isFacade(type) && !isEndpoint(type)))
            .orShould()
            .accessTargetWhere(describe(
                    "the target is a member of an endpoint other than a route constant",
                    access -> isEndpoint(access.getTargetOwner()) && !isRouteConstant(access.getTarget())));

    private static boolean isServerClass(JavaClass type) {
        return type.getBaseComponentType().getName().startsWith("registry.server.");
    }

    private static boolean isEndpoint(JavaClass type) {
        return isServerClass(type) && type.getName().endsWith("Endpoint");
    }

    private static boolean isFacade(JavaClass type) {
        String topLevelName = type.getBaseComponentType().getName().split("\\$")[0];
        return SERVER_FACADE.stream().anyMatch(facade -> facade.getName().equals(topLevelName));
    }

    private static boolean isRouteConstant(AccessTarget target) {
        return target instanceof AccessTarget.FieldAccessTarget field
                && field.getRawType().isEquivalentTo(ServerRoute.class);
    }

    /**
     * Returns a rule that forbids subpackages from depending on the given parent package. The parent package exists
     * only to wire its subpackages together.
     */
    private static ArchRule isRoot(String name) {
        return noClasses()
                .that()
                .resideInAPackage(name + ".*..")
                .should()
                .dependOnClassesThat()
                .resideInAPackage(name);
    }

    private static ArchRule onlyIn(String subpackage, String... libraries) {
        return noClasses()
                .that()
                .resideOutsideOfPackage("registry.agent." + subpackage + "..")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(libraries);
    }

    private static ArchRule nowhere(String library) {
        return noClasses().should().dependOnClassesThat().resideInAPackage(library);
    }
}
