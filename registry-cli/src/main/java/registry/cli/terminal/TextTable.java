package registry.cli.terminal;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** A table of left-aligned columns without trailing whitespace. */
public final class TextTable {
    /** The column gap for tables with few columns. */
    public static final int WIDE = 6;

    private final int gap;
    private final List<List<String>> rows = new ArrayList<>();

    /** Creates a table with {@code gap} spaces between the widest cell of a column and the next column. */
    public TextTable(int gap) {
        this.gap = gap;
    }

    public TextTable row(String... cells) {
        return row(List.of(cells));
    }

    public TextTable row(List<String> cells) {
        rows.add(cells.stream().map(cell -> Terminal.printable(cell, "")).toList());
        return this;
    }

    /** Returns the formatted table without a trailing newline. */
    public String text() {
        var widths = new HashMap<Integer, Integer>();
        for (List<String> row : rows) {
            for (int column = 0; column < row.size(); column++) {
                widths.merge(column, width(row.get(column)), Math::max);
            }
        }
        return rows.stream().map(row -> line(row, widths)).collect(Collectors.joining("\n"));
    }

    private String line(List<String> row, Map<Integer, Integer> widths) {
        var line = new StringBuilder();
        for (int column = 0; column < row.size(); column++) {
            String cell = row.get(column);
            line.append(cell).repeat(' ', widths.getOrDefault(column, 0) - width(cell) + gap);
        }
        return line.toString().stripTrailing();
    }

    private static int width(String cell) {
        return cell.codePointCount(0, cell.length());
    }
}
