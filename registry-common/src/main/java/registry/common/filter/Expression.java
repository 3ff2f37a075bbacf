package registry.common.filter;

import java.util.List;

/** The syntax tree of a filter expression. */
sealed interface Expression {
    record Or(List<Expression> operands) implements Expression {}

    record And(List<Expression> operands) implements Expression {}

    record Not(Expression operand) implements Expression {}

    /**
     * A comparison of a selected field with a value.
     *
     * @param selector the field names and map keys that lead from the filtered record to the selected field; never
     *     empty
     * @param value the operand, or an empty string if the operator has none
     */
    record Match(List<String> selector, Operator operator, boolean negated, String value) implements Expression {
        String selectorText() {
            return String.join(".", selector);
        }

        /** Returns the operator's name as it appears in Consul's error messages. */
        String operatorText() {
            if (operator == Operator.IS_EMPTY) {
                return negated ? "Is Not Empty" : "Is Empty";
            }
            return (negated ? "Not " : "") + operator.text;
        }
    }

    /** The operator of a match. {@code contains} is parsed as {@code in} with the operands swapped. */
    enum Operator {
        EQUAL("Equal"),
        IN("In"),
        IS_EMPTY("Is Empty"),
        MATCHES("Matches");

        private final String text;

        Operator(String text) {
            this.text = text;
        }
    }
}
