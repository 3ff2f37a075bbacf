package registry.agent.check;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HealthCheckDefinition;
import registry.api.compat.InheritsFields;
import registry.api.json.Json;

class CheckKindTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{}|``",
                "{'HTTP':'a'}|``",
                "{'Interval':'1s','GRPC':'a','HTTP':'a','TCP':'a'}|http",
                "{'Interval':'1s','GRPC':'a','TCP':'a'}|tcp",
                "{'Interval':'1s','GRPC':'a','UDP':'a'}|udp",
                "{'Interval':'1s','GRPC':'a','ScriptArgs':['a'],'H2PING':'a'}|grpc",
                "{'Interval':'1s','HTTP':'a','TTL':'1s'}|http",
                "{'Interval':'1s','TCP':'a','TTL':'1s'}|ttl",
                "{'Interval':'1s','TCP':'a','UDP':'a'}|tcp",
                "{'Interval':'1s','UDP':'a','AliasNode':'a'}|udp",
                "{'AliasService':'a'}|alias",
                "{'Interval':'1s','ScriptArgs':['a'],'DockerContainerID':'a'}|docker",
                "{'Interval':'1s','ScriptArgs':['a'],'H2PING':'a'}|script",
                "{'Interval':'1s','DockerContainerID':'a','H2PING':'a'}|h2ping",
                "{'Interval':'1s','OSService':'a'}|os_service",
            })
    void selectsFirstMatchingType(String definition, String type) {
        byte[] json = definition.replace('\'', '"').getBytes(UTF_8);

        assertThat(CheckKind.typeOf(Json.read(json, HealthCheckDefinition.class)))
                .isEqualTo(type);
    }

    @Test
    void definitionInheritsTheFieldsOfEveryType() throws NoSuchMethodException {
        List<Class<?>> typesWithFields = CheckKind.ALL.stream()
                .<Class<?>>map(CheckKind::check)
                .filter(type -> type != null && type.isRecord() && type.getRecordComponents().length > 0)
                .toList();
        InheritsFields inherited =
                CheckDefinition.class.getMethod("kindMembers").getAnnotation(InheritsFields.class);

        assertThat(inherited.value())
                .as("@InheritsFields in CheckDefinition")
                .containsExactlyInAnyOrderElementsOf(typesWithFields);
    }
}
