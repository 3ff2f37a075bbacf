package registry.cli.health;

import registry.api.HealthSummary.State;
import registry.cli.terminal.Color;
import registry.cli.terminal.Terminal;

/**
 * A line of a health report.
 *
 * @param title the start of the line, which is shown in the color of {@code state}
 * @param rest the remainder of the line
 */
record Line(State state, String title, String rest) {
    static final Line EMPTY = plain("");

    Line {
        title = Terminal.printable(title, "");
        rest = Terminal.printable(rest, "");
    }

    static Line plain(String text) {
        return new Line(State.UNKNOWN, "", text);
    }

    static Line indented(String text) {
        return plain("  " + text);
    }

    String text() {
        return title + rest;
    }

    void print(Terminal terminal) {
        if (title.isEmpty()) {
            terminal.println(rest);
        } else {
            terminal.printHighlighted(text(), 0, title.length(), color());
        }
    }

    private Color color() {
        return switch (state) {
            case HEALTHY -> Color.GREEN;
            case DOWN -> Color.RED;
            case DEGRADED, FLAPPING, MAINTENANCE, UNKNOWN -> Color.YELLOW;
        };
    }
}
