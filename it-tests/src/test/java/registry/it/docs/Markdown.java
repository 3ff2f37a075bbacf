package registry.it.docs;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/** A builder for a generated Markdown page. */
final class Markdown {
    private final StringBuilder out = new StringBuilder();

    /** Starts a page with a notice that names the file from which the page is generated. */
    Markdown(String title, String source) {
        paragraph("<!-- Generated from %s. Do not edit this page; run `make reference`. -->".formatted(source));
        heading(1, title);
    }

    Markdown heading(int level, String text) {
        return paragraph("#".repeat(level) + " " + text);
    }

    /** Appends a block of Markdown, unless it is blank. */
    Markdown paragraph(String text) {
        if (!text.isBlank()) {
            out.append(out.isEmpty() ? "" : "\n").append(text.strip()).append('\n');
        }
        return this;
    }

    /** Appends a table, unless it has no rows. */
    Markdown table(List<List<String>> rows, String... header) {
        if (rows.isEmpty()) {
            return this;
        }
        var table = new StringBuilder(row(Arrays.asList(header)));
        table.append("|---".repeat(header.length)).append("|\n");
        rows.forEach(cells -> table.append(row(cells)));
        return paragraph(table.toString());
    }

    private static String row(List<String> cells) {
        return cells.stream()
                .map(cell -> cell.replace("|", "\\|").replaceAll("\\s+", " "))
                .collect(Collectors.joining(" | ", "| ", " |\n"));
    }

    /** Formats text as inline code. Empty text stays empty. */
    static String code(String text) {
        return text.isEmpty() ? "" : "`" + text + "`";
    }

    /** Returns the anchor that GitHub and the documentation site give to a heading. */
    static String anchor(String heading) {
        return heading.toLowerCase(Locale.ROOT)
                .replaceAll("[^\\p{L}\\p{N} _-]", "")
                .replace(' ', '-');
    }

    @Override
    public String toString() {
        return out.toString();
    }
}
