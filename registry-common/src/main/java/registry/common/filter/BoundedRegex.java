package registry.common.filter;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.regex.Matcher;

/**
 * A compiler for untrusted regular expressions. RE2/J matches in linear time, but its compiler is unsafe for two kinds
 * of expression. This class rejects both kinds before compiling, and also limits the nesting depth of groups. The
 * unsafe kinds are:
 *
 * <ol>
 *   <li>Nested repetitions multiply the size of the compiled program.
 *   <li>Large character classes need only one instruction, but are slow to build. RE2/J folds a case-insensitive range
 *       one character at a time, and sorts hundreds of ranges for a Unicode class such as {@code \pL}.
 * </ol>
 */
public final class BoundedRegex {
    /**
     * The maximum program size, in instructions. The recursion depth of matching grows with the program size, and 3,900
     * instructions overflow a 1 MB stack.
     */
    static final long MAX_SIZE = 2_000;

    /**
     * The limit for the program size multiplied by the input length. A match at this limit takes a few tenths of a
     * second.
     */
    private static final long MAX_MATCH_STEPS = 20_000_000;

    private static final int MAX_DEPTH = 100;

    /** The {@link #classCost} that is charged as one instruction. */
    private static final int CLASS_COST_PER_INSTRUCTION = 1_000;

    private static final int UNICODE_CLASS_COST = 20_000;

    /** The end of Unicode's plane 1. Later characters have no case, and RE2/J skips them. */
    private static final int MAX_FOLDED_CHARACTER = 0x1FFFF;

    private static final java.util.regex.Pattern REPETITION = syntax("\\{([0-9]{1,4})(?:,([0-9]{0,4}))?}");
    private static final java.util.regex.Pattern FLAGS = syntax("\\(\\?([imsU-]*)([:)])");
    private static final java.util.regex.Pattern QUOTED = syntax("(?s)\\\\Q(.*?)(?:\\\\E|\\z)");
    private static final java.util.regex.Pattern HEX_ESCAPE = syntax("\\\\x\\{0*([0-9a-fA-F]{1,6})}");
    private static final java.util.regex.Pattern BYTE_ESCAPE = syntax("\\\\(?:x[0-9a-fA-F]{2}|[0-7]{1,3})");
    private static final java.util.regex.Pattern NAMED_CLASS =
            syntax("\\[:\\^?[a-z]+:]|\\\\[dDsSwW]|(\\\\[pP])(?:\\{\\^?\\w*}|\\w)");

    private final String regex;
    private final Matcher token;
    private int position;

    /** The estimated number of instructions of the innermost open group. */
    private long size;

    /**
     * The size of the most recent operand, in instructions. A repetition operator at the current position would apply
     * to this operand.
     */
    private long operandSize;

    /**
     * A stack with the estimated size of each enclosing group so far. The current size is pushed at each opening
     * parenthesis and popped at the matching closing parenthesis.
     */
    private final Deque<Long> enclosingSizes = new ArrayDeque<>();

    private boolean foldsCase;

    /**
     * The work of building all character classes, in units of one folded character. Unlike {@link #size}, it does not
     * grow with repetitions.
     */
    private long classCost;

    private BoundedRegex(String regex) {
        this.regex = regex;
        token = FLAGS.matcher(regex);
        while (position < regex.length() && !isTooLarge()) {
            scanNext();
        }
    }

    /**
     * Compiles an expression in RE2 syntax.
     *
     * @throws PatternSyntaxException if the expression is invalid or too large
     */
    public static Pattern compile(String regex) {
        var scanned = new BoundedRegex(regex);
        if (scanned.isTooLarge()) {
            throw new PatternSyntaxException("expression too large", regex);
        }
        return Pattern.compile(regex);
    }

    /** Returns the maximum number of characters that an expression may be matched against. */
    public static long maxInputLength(Pattern regex) {
        return MAX_MATCH_STEPS / regex.programSize();
    }

    /** Returns the estimated number of instructions, or 0 if the expression is too large for {@link #compile}. */
    static long size(String regex) {
        var scanned = new BoundedRegex(regex);
        return scanned.isTooLarge() ? 0 : scanned.chargedSize();
    }

    private static java.util.regex.Pattern syntax(String pattern) {
        return java.util.regex.Pattern.compile(pattern);
    }

    private long chargedSize() {
        return size + classCost / CLASS_COST_PER_INSTRUCTION;
    }

    private boolean isTooLarge() {
        return chargedSize() > MAX_SIZE || enclosingSizes.size() > MAX_DEPTH;
    }

    private void scanNext() {
        if (accept(FLAGS)) {
            foldsCase |= token.group(1).contains("i");
            // Only the form "(?i:" opens a group. The form "(?i)" is not an operand, so a
            // repetition that follows it applies to the previous operand.
            if (token.group(2).equals(":")) {
                openGroup();
            }
        } else if (accept('(')) {
            openGroup();
        } else if (!enclosingSizes.isEmpty() && accept(')')) {
            operandSize = size + 2;
            size = enclosingSizes.pop() + operandSize;
        } else if (accept(REPETITION)) {
            String max = token.group(2);
            long count = Long.parseLong(max == null || max.isEmpty() ? token.group(1) : max);
            growOperand(Math.max(1, operandSize * (count - 1)));
        } else if (accept('*') || accept('+') || accept('?')) {
            growOperand(1);
        } else if (accept(QUOTED)) {
            token.group(1).codePoints().forEach(_ -> addOperand());
        } else if (accept('[')) {
            scanClass();
        } else if (accept(NAMED_CLASS)) {
            addNamedClass();
        } else {
            nextCharacter();
            addOperand();
        }
    }

    private void scanClass() {
        accept('^');
        // A "]" at the start of a character class is a literal, so read one element before
        // checking for the end of the class.
        do {
            if (accept(NAMED_CLASS)) {
                addNamedClass();
            } else {
                int first = nextCharacter();
                boolean isRange = !regex.startsWith("-]", position) && accept('-');
                addRange(first, isRange ? nextCharacter() : first);
            }
        } while (position < regex.length() && !accept(']'));
    }

    /**
     * Reads a literal character and returns its code point. Octal and two-digit hexadecimal escapes are returned as 0,
     * which misjudges the width of a range by less than one instruction.
     */
    private int nextCharacter() {
        if (accept(HEX_ESCAPE)) {
            return Integer.parseInt(token.group(1), 16);
        }
        if (accept(BYTE_ESCAPE)) {
            return 0;
        }
        accept('\\');
        if (position == regex.length()) {
            return 0;
        }
        int character = regex.codePointAt(position);
        position += Character.charCount(character);
        return character;
    }

    private void openGroup() {
        enclosingSizes.push(size);
        size = 0;
        operandSize = 0;
    }

    private void addRange(int first, int last) {
        if (foldsCase) {
            classCost += Math.max(0, Math.min(last, MAX_FOLDED_CHARACTER) - first);
        }
        addOperand();
    }

    private void addNamedClass() {
        boolean isUnicodeClass = token.group(1) != null;
        classCost += isUnicodeClass ? UNICODE_CLASS_COST : 0;
        addOperand();
    }

    private void addOperand() {
        operandSize = 1;
        size++;
    }

    private void growOperand(long instructions) {
        operandSize += instructions;
        size += instructions;
    }

    private boolean accept(char expected) {
        boolean found = position < regex.length() && regex.charAt(position) == expected;
        position += found ? 1 : 0;
        return found;
    }

    private boolean accept(java.util.regex.Pattern syntax) {
        boolean found =
                token.usePattern(syntax).region(position, regex.length()).lookingAt();
        position = found ? token.end() : position;
        return found;
    }
}
