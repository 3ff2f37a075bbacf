package registry.cli.terminal;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class TextTableTest {
    @Test
    void trimsTrailingWhitespace() {
        assertThat(new TextTable(2).row("a", "b").row("long", "").text()).isEqualTo("a     b\nlong");
    }

    /**
     * Formatting must take linear time, because service names are untrusted. With quadratic whitespace trimming, this
     * name would take hours to format.
     */
    @Test
    void formatsLongRunOfSpacesInLinearTime() {
        String name = " ".repeat(2_000_000) + "x";

        assertThat(new TextTable(2).row(name).text()).isEqualTo(name);
    }
}
