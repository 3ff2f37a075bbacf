package registry.haproxy;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;

/**
 * Dependency rules for the controller's packages. They enforce the layering of the packages, and
 * keep the controller an ordinary client of the registry's public API.
 */
@AnalyzeClasses(packages = "registry.haproxy", importOptions = ImportOption.DoNotIncludeTests.class)
class ArchitectureTest {
    @ArchTest
    static final ArchRule packagesHaveNoCycles =
            slices().matching("registry.haproxy.(*)..").should().beFreeOfCycles();

    /** The root package wires the other packages together, so none of them may depend on it. */
    @ArchTest
    static final ArchRule subpackagesDoNotDependOnRoot =
            noClasses()
                    .that()
                    .resideInAPackage("registry.haproxy.*..")
                    .should()
                    .dependOnClassesThat()
                    .resideInAPackage("registry.haproxy");

    /** Configuration and catalog logic must be testable without HAProxy. */
    @ArchTest
    static final ArchRule configAndCatalogDoNotDependOnHaproxyRuntime =
            noClasses()
                    .that()
                    .resideInAnyPackage("registry.haproxy.config", "registry.haproxy.catalog")
                    .should()
                    .dependOnClassesThat()
                    .resideInAnyPackage("registry.haproxy.runtime", "registry.haproxy.reconcile");

    @ArchTest
    static final ArchRule onlyCommandsUseTheCommandLineLibrary =
            noClasses()
                    .that()
                    .resideOutsideOfPackage("registry.haproxy")
                    .should()
                    .dependOnClassesThat()
                    .resideInAPackage("registry.common.cli..");

    @ArchTest
    static final ArchRule dependsOnlyOnPublicApi =
            classes()
                    .should()
                    .onlyDependOnClassesThat(
                            resideInAnyPackage(
                                    "java..",
                                    "com.sun.net.httpserver..",
                                    "javax..",
                                    "registry.haproxy..",
                                    "registry.api..",
                                    "registry.common..",
                                    "com.fasterxml.jackson..",
                                    "org.slf4j..",
                                    "ch.qos.logback..",
                                    "com.google.errorprone.annotations..",
                                    "org.jspecify.."));
}
