package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.config.ServiceDefinition;
import registry.api.AgentService;
import registry.api.ApiException;
import registry.api.CatalogService;
import registry.api.HealthCheck;
import registry.api.HealthCheckDefinition;
import registry.api.Locality;
import registry.api.NodeService;
import registry.api.ServiceAddress;
import registry.api.Weights;
import registry.api.compat.InheritsFields;
import registry.api.json.ConsulNamingStrategy;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.dataformat.yaml.YAMLMapper;

/**
 * Tests that the OpenAPI specification lists exactly the routes that are served, and the fields of services and checks.
 * Unlike {@code OpenApiIT}, it also finds a field that responses omit while it is unset.
 */
class OpenApiTest {
    private static JsonNode specification;

    @BeforeAll
    static void read() throws IOException {
        try (var in = ApiException.class.getResourceAsStream("/openapi/registry.yaml")) {
            specification = new YAMLMapper().readTree(in);
        }
    }

    @Test
    void specificationMatchesRouteTable() throws IOException {
        var documented = new TreeSet<String>();
        for (Map.Entry<String, JsonNode> item : specification.get("paths").properties()) {
            // A trailing path parameter corresponds to a prefix route. Any other path
            // parameter corresponds to a wildcard.
            String path = item.getKey().replaceAll("\\{\\w+}$", "").replaceAll("\\{\\w+}", "*");
            item.getValue()
                    .propertyStream()
                    .map(Map.Entry::getKey)
                    .filter(key -> !key.equals("parameters"))
                    .forEach(method -> documented.add(method.toUpperCase(Locale.ROOT) + " " + path));
        }
        try (var api = TestApi.start()) {
            var served = api.http.routes().all().stream()
                    .map(route -> route.method() + " " + route.path())
                    .collect(Collectors.toCollection(TreeSet::new));
            assertThat(documented).isEqualTo(served);
        }
    }

    @ParameterizedTest
    @ValueSource(
            classes = {
                AgentService.class,
                CatalogService.class,
                HealthCheck.class,
                HealthCheckDefinition.class,
                Locality.class,
                NodeService.class,
                ServiceAddress.class,
                Weights.class
            })
    void schemaHasExactlyTheFieldsOfResponse(Class<?> type) throws IOException {
        var serialized = new TreeSet<String>();
        Json.mapper()
                ._serializationContext()
                .findValueSerializer(type)
                .properties()
                .forEachRemaining(property -> serialized.add(property.getName()));

        assertThat(documentedFields(type.getSimpleName())).containsExactlyInAnyOrderElementsOf(serialized);
    }

    /** Returns each record with the fields that its parser accepts in addition to the record's own. */
    static Stream<Arguments> definitions() {
        return Stream.of(
                arguments(CheckDefinition.class, List.of("CheckID")),
                arguments(ServiceDefinition.class, List.of("Check")));
    }

    @ParameterizedTest
    @MethodSource("definitions")
    void schemaHasExactlyTheFieldsOfDefinition(Class<?> type, List<String> additional) {
        List<String> accepted =
                Stream.concat(recordFields(type), additional.stream()).toList();

        assertThat(documentedFields(type.getSimpleName()))
                .usingElementComparator(String.CASE_INSENSITIVE_ORDER)
                .containsExactlyInAnyOrderElementsOf(accepted);
    }

    private static Stream<String> recordFields(Class<?> type) {
        return Stream.of(type.getRecordComponents()).flatMap(OpenApiTest::componentFields);
    }

    private static Stream<String> componentFields(RecordComponent component) {
        InheritsFields inherits = component.getAccessor().getAnnotation(InheritsFields.class);
        return inherits == null
                ? Stream.of(ConsulNamingStrategy.of(component))
                : Stream.of(inherits.value()).flatMap(OpenApiTest::recordFields);
    }

    /** Returns the fields of a schema and of the schemas that it includes. A field that both define occurs twice. */
    private static Stream<String> documentedFields(String name) {
        JsonNode schema = specification.requiredAt("/components/schemas/" + name);
        return Stream.concat(
                schema.path("allOf").findValuesAsString("$ref").stream()
                        .flatMap(reference -> documentedFields(reference.replaceFirst(".*/", ""))),
                schema.path("properties").propertyStream().map(Map.Entry::getKey));
    }
}
