package registry.it.cluster;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * A linearizability checker for the history of a single register. A history is linearizable if its
 * operations can be ordered so that every result is correct and no operation precedes one that
 * returned before it was invoked.
 *
 * <p>The checker uses the backtracking search of Wing and Gong with Lowe's memoization of visited
 * configurations (the set of linearized operations and the resulting value). Each value is written
 * only once, so the register never returns to an earlier value. All operations that observed a
 * value must therefore be linearized before it is overwritten, which prunes most of the search.
 *
 * <p>An operation is <em>indeterminate</em> if it received no response. It may take effect at any
 * time after its invocation, or never.
 */
final class Linearizability {
    private static final long MOST_STEPS = 2_000_000;

    private final List<Operation> operations;

    /**
     * For each value, the completed operations that must be linearized while the register has that
     * value.
     */
    private final Map<String, BitSet> finders = new HashMap<>();

    /**
     * For each value, the rejected swaps that must be linearized while the register does not have
     * that value.
     */
    private final Map<String, BitSet> refused = new HashMap<>();

    /**
     * The expected values of indeterminate swaps that lead, directly or through other such swaps,
     * to an observed value.
     */
    private final Set<String> leadingOn = new HashSet<>();

    private final Set<Configuration> tried = new HashSet<>();
    private final BitSet done = new BitSet();
    private long steps;

    private record Configuration(BitSet done, String value) {}

    /**
     * One step on the search path.
     *
     * @param forced whether backtracking can skip the alternatives to this step
     */
    private record Choice(int operation, String before, boolean only) {}

    private Linearizability(List<Operation> history) {
        operations = history.stream().sorted(Comparator.comparingLong(Operation::called)).toList();
        for (int i = 0; i < operations.size(); i++) {
            switch (operations.get(i).action()) {
                case Operation.Action.Read read -> note(finders, read.value(), i);
                case Operation.Action.Write write -> {}
                case Operation.Action.Swap swap -> {
                    switch (swap.outcome()) {
                        case DONE -> note(finders, swap.expected(), i);
                        case REFUSED -> note(refused, swap.expected(), i);
                        case UNKNOWN -> {}
                    }
                }
            }
        }
        while (operations.stream().anyMatch(this::leadsOn)) {
            // Repeat until the set of prerequisite values reaches a fixed point.
        }
    }

    private boolean leadsOn(Operation operation) {
        return operation.action()
                        instanceof
                        Operation.Action.Swap(
                                String expected,
                                String value,
                                Operation.Outcome outcome)
                && outcome == Operation.Outcome.UNKNOWN
                && (finders.containsKey(value) || leadingOn.contains(value))
                && leadingOn.add(expected);
    }

    private static void note(Map<String, BitSet> calls, String value, int call) {
        calls.computeIfAbsent(value, first -> new BitSet()).set(call);
    }

    /**
     * Returns whether {@code history} is linearizable for a register that is initially absent.
     *
     * @throws IllegalStateException if the search exceeds its step limit
     */
    static boolean holds(List<Operation> history) {
        return new Linearizability(history).search();
    }

    /**
     * Runs the depth-first search. It is iterative because a long history would overflow the stack.
     */
    private boolean search() {
        var path = new ArrayList<Choice>();
        String value = Operation.ABSENT;
        int from = 0;
        while (!isExplained()) {
            if (++steps > MOST_STEPS) {
                throw new IllegalStateException(
                        "linearizability check gave up after " + steps + " steps");
            }
            Optional<Choice> next = nextAfter(from, value);
            if (next.isPresent()) {
                Choice choice = next.get();
                path.add(choice);
                done.set(choice.operation());
                value = after(operations.get(choice.operation()), value).orElseThrow();
                from = 0;
                continue;
            }
            boolean more = false;
            while (!more && !path.isEmpty()) {
                Choice back = path.removeLast();
                done.clear(back.operation());
                value = back.before();
                from = back.operation() + 1;
                more = !back.only();
            }
            if (!more) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns whether all completed operations are linearized. Indeterminate operations may never
     * have taken effect.
     */
    private boolean isExplained() {
        for (int i = done.nextClearBit(0); i < operations.size(); i = done.nextClearBit(i + 1)) {
            if (operations.get(i).returned() != Long.MAX_VALUE) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns the next operation, starting at index {@code from}, that can be linearized now and
     * leads to an unvisited configuration.
     */
    private Optional<Choice> nextAfter(int from, String value) {
        int end = callable();
        if (from == 0) {
            for (int i = done.nextClearBit(0); i < end; i = done.nextClearBit(i + 1)) {
                if (after(operations.get(i), value).equals(Optional.of(value))
                        && operations.get(i).returned() != Long.MAX_VALUE) {
                    return choose(i, value, true);
                }
            }
        }
        Optional<Integer> finder = firstUndone(finders, value);
        if (finder.isPresent()) {
            // This operation must be linearized before the value changes. An eligible read would
            // have been chosen above, so it is either a swap or not eligible yet.
            return finder.get() >= from
                            && finder.get() < end
                            && after(operations.get(finder.get()), value).isPresent()
                    ? choose(finder.get(), value, true)
                    : Optional.empty();
        }
        for (int i = done.nextClearBit(from); i < end; i = done.nextClearBit(i + 1)) {
            Operation operation = operations.get(i);
            if (operation.returned() == Long.MAX_VALUE && !isWanted(operation, value)) {
                continue;
            }
            Optional<String> then = after(operation, value);
            if (then.isPresent() && !then.get().equals(value)) {
                Optional<Choice> choice = choose(i, value, false);
                if (choice.isPresent()) {
                    return choice;
                }
            }
        }
        return Optional.empty();
    }

    private Optional<Choice> choose(int operation, String value, boolean only) {
        var all = (BitSet) done.clone();
        all.set(operation);
        String then = after(operations.get(operation), value).orElseThrow();
        return tried.add(new Configuration(all, then))
                ? Optional.of(new Choice(operation, value, only))
                : Optional.empty();
    }

    private Optional<Integer> firstUndone(Map<String, BitSet> calls, String value) {
        var undone = (BitSet) calls.getOrDefault(value, new BitSet()).clone();
        undone.andNot(done);
        return undone.isEmpty() ? Optional.empty() : Optional.of(undone.nextSetBit(0));
    }

    /**
     * Returns whether an indeterminate operation could explain a remaining result: its value is
     * observed later or is a prerequisite of an observed value, or it makes a rejected swap fail.
     * Any other indeterminate operation would only double the search space.
     */
    private boolean isWanted(Operation unanswered, String value) {
        String written =
                switch (unanswered.action()) {
                    case Operation.Action.Read read -> value;
                    case Operation.Action.Write write -> write.value();
                    case Operation.Action.Swap swap -> swap.value();
                };
        return firstUndone(finders, written).isPresent()
                || firstUndone(refused, value).isPresent()
                || leadingOn.contains(written);
    }

    /**
     * Returns the exclusive end index of the operations that can be linearized next, which are
     * those invoked before any remaining operation returned.
     */
    private int callable() {
        long first = Long.MAX_VALUE;
        int i = done.nextClearBit(0);
        while (i < operations.size() && operations.get(i).called() <= first) {
            first = Math.min(first, operations.get(i).returned());
            i = done.nextClearBit(i + 1);
        }
        return Math.min(i, operations.size());
    }

    /**
     * Returns the value after applying the operation to a register that contains {@code value}, or
     * empty if the operation's result contradicts that value.
     */
    static Optional<String> after(Operation operation, String value) {
        return switch (operation.action()) {
            case Operation.Action.Read read ->
                    read.value().equals(value) ? Optional.of(value) : Optional.empty();
            case Operation.Action.Write write -> Optional.of(write.value());
            case Operation.Action.Swap swap -> {
                boolean found = swap.expected().equals(value);
                yield switch (swap.outcome()) {
                    case DONE -> found ? Optional.of(swap.value()) : Optional.empty();
                    case REFUSED -> found ? Optional.empty() : Optional.of(value);
                    case UNKNOWN -> Optional.of(found ? swap.value() : value);
                };
            }
        };
    }
}
