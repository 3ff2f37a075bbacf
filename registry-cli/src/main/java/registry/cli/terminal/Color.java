package registry.cli.terminal;

/** The colors that highlight health states and member statuses on a terminal. */
public enum Color {
    RED("31"),
    GREEN("32"),
    YELLOW("33");

    private final String ansiCode;

    Color(String ansiCode) {
        this.ansiCode = ansiCode;
    }

    /** Returns the color for a check status, or for a gossip member status such as {@code alive}. */
    public static Color ofStatus(String state) {
        return switch (state) {
            case "passing", "alive" -> GREEN;
            case "critical", "failed" -> RED;
            default -> YELLOW;
        };
    }

    /** Surrounds {@code text} with the ANSI escape sequences that set and reset this color. */
    String apply(String text) {
        return "\u001b[" + ansiCode + "m" + text + "\u001b[0m";
    }
}
