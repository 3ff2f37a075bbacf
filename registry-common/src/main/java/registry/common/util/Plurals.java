package registry.common.util;

/** Counts in messages. */
public final class Plurals {
    private Plurals() {}

    /** Returns a number with a noun whose plural ends in "s", such as "1 check" or "2 checks". */
    public static String count(long number, String noun) {
        return number + " " + noun + (number == 1 ? "" : "s");
    }
}
