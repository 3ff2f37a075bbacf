package registry.cli;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;

import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.regex.Pattern;

/** Restricts the start of processes in this module and in all modules that it depends on. */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry", importOptions = ImportOption.DoNotIncludeTests.class)
class ProcessLaunchArchitectureTest {
    private static final Pattern JDK_LAUNCHERS =
            Pattern.compile("java\\.lang\\.(ProcessBuilder\\.start|Runtime\\.exec).*");

    @ArchTest
    static final ArchRule noClassStartsProcessesThroughTheJdk = noClasses()
            .that()
            .resideOutsideOfPackage("registry.testsupport..")
            .should()
            .accessTargetWhere(describe(
                    "the target starts a process",
                    access -> JDK_LAUNCHERS
                            .matcher(access.getTarget().getFullName())
                            .matches()))
            .because("ChildProcess starts them; see docs/internals/adr/0010-process-launch.md");
}
