package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;

class LocalMemoryTest {

    private final LocalTables tables = new LocalTables(LocalFixture.node(), source -> "");
    private final LocalMemory exhausted = new LocalMemory(tables, 0, 0);

    @Test
    void creditsOnlyTheCheckThatIsReplaced() {
        var registrant = Registrant.startup(LocalState.Source.API);
        tables.putCheck(registrant, check("a", 10_000));
        tables.putCheck(registrant, check("a@node", 100));

        assertThatThrownBy(() -> exhausted.admit(null, List.of(check("a@node", 9_000))))
                .hasMessageContaining("not enough heap memory");
        assertThatCode(() -> exhausted.admit(null, List.of(check("a", 9_000)))).doesNotThrowAnyException();
    }

    private static CheckDefinition check(String id, int notesLength) {
        return Checks.check(id, check -> check.put("Notes", "n".repeat(notesLength)));
    }
}
