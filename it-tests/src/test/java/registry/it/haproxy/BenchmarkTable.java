package registry.it.haproxy;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/** Collects the results of benchmark runs and formats them as a Markdown table. */
final class BenchmarkTable {
    private final Map<BenchmarkRow, List<Double>> results = new EnumMap<>(BenchmarkRow.class);

    void add(BenchmarkRow row, double value) {
        results.computeIfAbsent(row, first -> new ArrayList<>()).add(value);
    }

    @Override
    public String toString() {
        List<String[]> lines = new ArrayList<>();
        lines.add(new String[] {"measurement", "result", "worst", "runs", "best known", "target", "met"});
        results.forEach((row, runs) -> lines.add(cells(row, runs)));
        int columns = lines.getFirst().length;
        var widths = new int[columns];
        for (String[] line : lines) {
            for (int i = 0; i < columns; i++) {
                widths[i] = Math.max(widths[i], line[i].length());
            }
        }
        var text = new StringBuilder();
        for (int n = 0; n < lines.size(); n++) {
            for (int i = 0; i < columns; i++) {
                String cell = lines.get(n)[i];
                String padding = " ".repeat(widths[i] - cell.length());
                text.append("| ")
                        .append(i == 0 ? cell + padding : padding + cell)
                        .append(' ');
            }
            text.append("|\n");
            if (n == 0) {
                for (int i = 0; i < columns; i++) {
                    text.append('|').append("-".repeat(widths[i] + 1)).append(i == 0 ? '-' : ':');
                }
                text.append("|\n");
            }
        }
        return text.toString();
    }

    private static String[] cells(BenchmarkRow row, List<Double> runs) {
        double worst = Measurements.max(runs);
        double result = row.isCount() ? worst : Measurements.median(runs);
        return new String[] {
            row.label(),
            BenchmarkRow.format(result),
            row.isCount() ? "" : BenchmarkRow.format(worst),
            Integer.toString(runs.size()),
            row.bestKnown(),
            row.target(),
            row.isMet(result) ? "yes" : "NO"
        };
    }
}
