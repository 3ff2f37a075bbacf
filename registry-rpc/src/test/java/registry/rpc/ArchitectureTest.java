package registry.rpc;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;

/** Dependency rules between the packages of registry-rpc. */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry.rpc", importOptions = ImportOption.DoNotIncludeTests.class)
class ArchitectureTest {
    @ArchTest
    static final ArchRule packagesHaveNoCycles =
            slices().matching("registry.rpc.(**)").should().beFreeOfCycles();

    /**
     * The root package, which implements requests and retries, depends on the subpackages. A dependency in the other
     * direction would create a cycle.
     */
    @ArchTest
    static final ArchRule subpackagesDoNotDependOnTheRoot = noClasses()
            .that()
            .resideInAPackage("registry.rpc.*..")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("registry.rpc");

    @ArchTest
    static final ArchRule onlyTransportOpensSockets = noClasses()
            .that()
            .resideOutsideOfPackage("registry.rpc.transport..")
            .should()
            .dependOnClassesThat()
            .haveNameMatching(
                    "java\\.net\\.(Server|Datagram)?Socket|javax\\.net\\.ssl\\.SSLSocket.*|java\\.nio\\.channels\\..*SocketChannel");
}
