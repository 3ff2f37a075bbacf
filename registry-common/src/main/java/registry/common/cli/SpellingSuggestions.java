package registry.common.cli;

import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;

/** Suggests corrections for misspelled commands, flags and configuration keys. */
public final class SpellingSuggestions {
    private SpellingSuggestions() {}

    /** Returns the known word with the smallest edit distance from {@code word}, or empty if none is close. */
    public static Optional<String> of(String word, Collection<String> known) {
        int maxDistance = word.length() < 3 ? 0 : word.length() < 6 ? 1 : 2;
        return known.stream()
                .filter(each -> distance(word, each) <= maxDistance)
                .min(Comparator.comparingInt((String each) -> distance(word, each))
                        .thenComparing(Comparator.naturalOrder()));
    }

    /**
     * Returns the edit distance between two words. Inserting, deleting or replacing a letter counts as one edit, and so
     * does swapping two adjacent letters.
     */
    private static int distance(String one, String other) {
        int[][] steps = new int[one.length() + 1][other.length() + 1];
        for (int i = 0; i <= one.length(); i++) {
            for (int j = 0; j <= other.length(); j++) {
                if (i == 0 || j == 0) {
                    steps[i][j] = i + j;
                    continue;
                }
                int replaced = one.charAt(i - 1) == other.charAt(j - 1) ? 0 : 1;
                steps[i][j] = Math.min(Math.min(steps[i - 1][j], steps[i][j - 1]) + 1, steps[i - 1][j - 1] + replaced);
                if (i > 1
                        && j > 1
                        && one.charAt(i - 1) == other.charAt(j - 2)
                        && one.charAt(i - 2) == other.charAt(j - 1)) {
                    steps[i][j] = Math.min(steps[i][j], steps[i - 2][j - 2] + 1);
                }
            }
        }
        return steps[one.length()][other.length()];
    }
}
