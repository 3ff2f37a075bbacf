package registry.cli.agent;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.agent.migration.MigrationReport;
import registry.cli.terminal.Color;
import registry.cli.terminal.Terminal;

/** The output of {@code validate -from-consul}. */
record MigrationReportPrinter(MigrationReport report, Terminal terminal) {
    void printJson() {
        terminal.printJson(new TreeMap<>(Map.of(
                "Valid", report.rejected().isEmpty(),
                "Supported", report.supported(),
                "Ignored", report.ignored(),
                "Unchecked", report.unchecked(),
                "Warnings", report.warnings(),
                "Rejected", report.rejected())));
    }

    /** Prints the sections in order of importance, so that the last lines matter most. */
    void printText() {
        if (!report.ignored().isEmpty()) {
            terminal.println("Ignored settings: " + String.join(", ", report.ignored()) + "\n");
        }
        printSection("Not checked:", report.unchecked());
        printSection("Warnings:", report.warnings());
        printSection("Rejected:", report.rejected());
        if (!report.rejected().isEmpty()) {
            printVerdict(
                    Color.RED,
                    "FAILED",
                    "Do not switch this host. Fix the %s under \"Rejected\", and repeat this check."
                            .formatted(counted("problem", report.rejected())));
        } else if (!report.warnings().isEmpty()) {
            printVerdict(
                    Color.YELLOW,
                    "PASSED WITH WARNINGS",
                    "Review the %s above before you switch this host."
                            .formatted(counted("warning", report.warnings())));
        } else {
            printVerdict(Color.GREEN, "PASSED", "This check found nothing that would stop this host.");
        }
    }

    private void printSection(String title, List<String> items) {
        if (!items.isEmpty()) {
            terminal.println(title);
            items.forEach(item -> terminal.println("  - " + item));
            terminal.println("");
        }
    }

    private void printVerdict(Color color, String verdict, String explanation) {
        terminal.printHighlighted(verdict + ": " + explanation, 0, verdict.length(), color);
    }

    private static String counted(String noun, List<String> items) {
        return items.size() == 1 ? noun : "%d %ss".formatted(items.size(), noun);
    }
}
