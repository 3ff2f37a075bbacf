package registry.haproxy.config;

import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A function that returns its last result if it is called again with an equal input. The result must depend only on the
 * input, and neither may be modified afterward. Thread-safe.
 */
public final class Memoized<I, O> {
    private final Function<I, O> function;
    private volatile Map.@Nullable Entry<I, O> last;

    public Memoized(Function<I, O> function) {
        this.function = function;
    }

    public O apply(I input) {
        Map.Entry<I, O> entry = last;
        if (entry == null || !entry.getKey().equals(input)) {
            entry = Map.entry(input, function.apply(input));
            last = entry;
        }
        return entry.getValue();
    }
}
