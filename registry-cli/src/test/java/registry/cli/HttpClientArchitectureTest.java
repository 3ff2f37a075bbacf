package registry.cli;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;

import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.util.Set;

/** Restricts the creation of HTTP clients in this module and in all modules that it depends on. */
@ArchTag("verify")
@AnalyzeClasses(packages = "registry", importOptions = ImportOption.DoNotIncludeTests.class)
class HttpClientArchitectureTest {
    private static final Set<String> JDK_FACTORIES =
            Set.of("java.net.http.HttpClient.newBuilder()", "java.net.http.HttpClient.newHttpClient()");

    @ArchTest
    static final ArchRule onlyTheFactoryCreatesJdkClients = noClasses()
            .that()
            .doNotHaveSimpleName("JdkHttpClients")
            .should()
            .accessTargetWhere(describe(
                    "the target creates an HttpClient",
                    access -> JDK_FACTORIES.contains(access.getTarget().getFullName())))
            .because("the launcher enables legacy TLS for the whole JVM");
}
