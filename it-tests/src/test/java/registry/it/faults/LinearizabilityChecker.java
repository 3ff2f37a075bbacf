package registry.it.faults;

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
 * A linearizability checker for the history of a single register. A history is linearizable if its operations can be
 * put in a sequential order that meets two conditions. Every result must be correct in that order. Also, if operation A
 * returned before operation B was invoked, A must precede B.
 *
 * <p>The checker uses the backtracking search of Wing and Gong with Lowe's memoization of visited configurations. A
 * configuration is the set of linearized operations and the resulting value. Each value is written only once, so the
 * register never returns to an earlier value. All operations that observed a value must therefore be linearized before
 * that value is overwritten. This constraint prunes most of the search.
 *
 * <p>An operation is <em>indeterminate</em> if its outcome is unknown, for example because it received no response. It
 * may take effect at any time after its invocation, or never.
 */
final class LinearizabilityChecker {
    private static final long MAX_STEPS = 2_000_000;

    private final List<Operation> operations;

    /**
     * The indexes of the operations that observed each value. A read observes the value that it returned, and a
     * successful swap observes the value that it expected.
     */
    private final Map<String, BitSet> observers = new HashMap<>();

    /**
     * The indexes of the rejected swaps, grouped by the value that they expected. Such a swap can be linearized only
     * while the register has a different value.
     */
    private final Map<String, BitSet> rejectedSwaps = new HashMap<>();

    /**
     * The values from which a chain of indeterminate swaps leads to an observed value. For example, suppose that a read
     * returned C, one indeterminate swap changes A to B, and another changes B to C. This set then contains A and B.
     */
    private final Set<String> prerequisiteValues = new HashSet<>();

    private final Set<Configuration> visited = new HashSet<>();
    private final BitSet linearized = new BitSet();
    private long steps;

    private record Configuration(BitSet linearized, String value) {}

    /**
     * One step on the search path, which linearizes one operation.
     *
     * @param operation the index of the operation
     * @param before the value of the register before the operation
     * @param forced whether this step is the only one worth trying. Backtracking does not try alternatives to a forced
     *     step.
     */
    private record Choice(int operation, String before, boolean forced) {}

    private LinearizabilityChecker(List<Operation> history) {
        operations = history.stream()
                .sorted(Comparator.comparingLong(Operation::called))
                .toList();
        for (int i = 0; i < operations.size(); i++) {
            switch (operations.get(i).action()) {
                case Operation.Action.Read read -> addToIndex(observers, read.value(), i);
                case Operation.Action.Write write -> {}
                case Operation.Action.Swap swap -> {
                    switch (swap.outcome()) {
                        case APPLIED -> addToIndex(observers, swap.expected(), i);
                        case REJECTED -> addToIndex(rejectedSwaps, swap.expected(), i);
                        case UNKNOWN -> {}
                    }
                }
            }
        }
        while (operations.stream().anyMatch(this::addPrerequisite)) {
            // Repeat until the set of prerequisite values reaches a fixed point.
        }
    }

    private boolean addPrerequisite(Operation operation) {
        return operation.action()
                        instanceof Operation.Action.Swap(String expected, String value, Operation.Outcome outcome)
                && outcome == Operation.Outcome.UNKNOWN
                && (observers.containsKey(value) || prerequisiteValues.contains(value))
                && prerequisiteValues.add(expected);
    }

    private static void addToIndex(Map<String, BitSet> operationsByValue, String value, int operation) {
        operationsByValue.computeIfAbsent(value, first -> new BitSet()).set(operation);
    }

    /**
     * Returns whether {@code history} is linearizable for a register that is initially absent.
     *
     * @throws IllegalStateException if the search exceeds its step limit
     */
    static boolean isLinearizable(List<Operation> history) {
        return new LinearizabilityChecker(history).search();
    }

    /**
     * Runs the depth-first search and returns whether it found a valid order. The search is iterative, because
     * recursion would overflow the stack on a long history.
     */
    private boolean search() {
        var path = new ArrayList<Choice>();
        String value = Operation.ABSENT;
        int from = 0;
        while (!isComplete()) {
            if (++steps > MAX_STEPS) {
                throw new IllegalStateException("linearizability check gave up after " + steps + " steps");
            }
            Optional<Choice> next = nextChoice(from, value);
            if (next.isPresent()) {
                Choice choice = next.get();
                path.add(choice);
                linearized.set(choice.operation());
                value = apply(operations.get(choice.operation()), value).orElseThrow();
                from = 0;
                continue;
            }
            boolean hasAlternative = false;
            while (!hasAlternative && !path.isEmpty()) {
                Choice undoneChoice = path.removeLast();
                linearized.clear(undoneChoice.operation());
                value = undoneChoice.before();
                from = undoneChoice.operation() + 1;
                hasAlternative = !undoneChoice.forced();
            }
            if (!hasAlternative) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns whether all completed operations are linearized. Indeterminate operations are ignored, because they are
     * not required to take effect.
     */
    private boolean isComplete() {
        for (int i = linearized.nextClearBit(0); i < operations.size(); i = linearized.nextClearBit(i + 1)) {
            if (operations.get(i).returned() != Long.MAX_VALUE) {
                return false;
            }
        }
        return true;
    }

    /**
     * Chooses the next operation to linearize, given the register's current {@code value}. Considers only operations at
     * index {@code from} or later, and skips those that lead to a configuration that was already visited. Returns empty
     * if the search must backtrack.
     */
    private Optional<Choice> nextChoice(int from, String value) {
        int end = eligibleEnd();
        if (from == 0) {
            for (int i = linearized.nextClearBit(0); i < end; i = linearized.nextClearBit(i + 1)) {
                if (apply(operations.get(i), value).equals(Optional.of(value))
                        && operations.get(i).returned() != Long.MAX_VALUE) {
                    return choose(i, value, true);
                }
            }
        }
        Optional<Integer> observer = firstRemaining(observers, value);
        if (observer.isPresent()) {
            // A remaining operation observed the current value. It must be linearized before the
            // value changes, so it is the only candidate. The loop above handles eligible reads, so
            // the candidate is either a swap or an operation that is not yet eligible.
            return observer.get() >= from
                            && observer.get() < end
                            && apply(operations.get(observer.get()), value).isPresent()
                    ? choose(observer.get(), value, true)
                    : Optional.empty();
        }
        for (int i = linearized.nextClearBit(from); i < end; i = linearized.nextClearBit(i + 1)) {
            Operation operation = operations.get(i);
            if (operation.returned() == Long.MAX_VALUE && !isRelevant(operation, value)) {
                continue;
            }
            Optional<String> nextValue = apply(operation, value);
            if (nextValue.isPresent() && !nextValue.get().equals(value)) {
                Optional<Choice> choice = choose(i, value, false);
                if (choice.isPresent()) {
                    return choice;
                }
            }
        }
        return Optional.empty();
    }

    private Optional<Choice> choose(int operation, String value, boolean forced) {
        var all = (BitSet) linearized.clone();
        all.set(operation);
        String nextValue = apply(operations.get(operation), value).orElseThrow();
        return visited.add(new Configuration(all, nextValue))
                ? Optional.of(new Choice(operation, value, forced))
                : Optional.empty();
    }

    private Optional<Integer> firstRemaining(Map<String, BitSet> operationsByValue, String value) {
        var remaining =
                (BitSet) operationsByValue.getOrDefault(value, new BitSet()).clone();
        remaining.andNot(linearized);
        return remaining.isEmpty() ? Optional.empty() : Optional.of(remaining.nextSetBit(0));
    }

    /**
     * Returns whether the search needs to try an indeterminate operation. Each indeterminate operation can double the
     * search space, so the search tries only those that could explain another operation's result. This is the case if
     * any of these conditions holds:
     *
     * <ul>
     *   <li>The indeterminate operation writes a value that a remaining operation observed.
     *   <li>The indeterminate operation writes one of the {@code prerequisiteValues}.
     *   <li>A remaining swap was rejected although it expected the current value. Another operation must therefore have
     *       overwritten that value first.
     * </ul>
     */
    private boolean isRelevant(Operation indeterminate, String value) {
        String written = switch (indeterminate.action()) {
            case Operation.Action.Read read -> value;
            case Operation.Action.Write write -> write.value();
            case Operation.Action.Swap swap -> swap.value();
        };
        return firstRemaining(observers, written).isPresent()
                || firstRemaining(rejectedSwaps, value).isPresent()
                || prerequisiteValues.contains(written);
    }

    /**
     * Returns the index at which the eligible operations end (exclusive). An operation is eligible to be linearized
     * next if no remaining operation returned before it was invoked. Operations are sorted by invocation time, so all
     * remaining operations below this index are eligible.
     */
    private int eligibleEnd() {
        long earliestReturn = Long.MAX_VALUE;
        int i = linearized.nextClearBit(0);
        while (i < operations.size() && operations.get(i).called() <= earliestReturn) {
            earliestReturn = Math.min(earliestReturn, operations.get(i).returned());
            i = linearized.nextClearBit(i + 1);
        }
        return Math.min(i, operations.size());
    }

    /**
     * Returns the value after applying the operation to a register that contains {@code value}, or empty if the
     * operation's result contradicts that value.
     */
    static Optional<String> apply(Operation operation, String value) {
        return switch (operation.action()) {
            case Operation.Action.Read read -> read.value().equals(value) ? Optional.of(value) : Optional.empty();
            case Operation.Action.Write write -> Optional.of(write.value());
            case Operation.Action.Swap swap -> {
                boolean found = swap.expected().equals(value);
                yield switch (swap.outcome()) {
                    case APPLIED -> found ? Optional.of(swap.value()) : Optional.empty();
                    case REJECTED -> found ? Optional.empty() : Optional.of(value);
                    case UNKNOWN -> Optional.of(found ? swap.value() : value);
                };
            }
        };
    }
}
