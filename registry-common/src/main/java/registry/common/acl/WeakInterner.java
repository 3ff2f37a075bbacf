package registry.common.acl;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.WeakHashMap;

/** A set of canonical instances that does not keep them alive. This class is thread-safe. */
final class WeakInterner<T> {
    @GuardedBy("this")
    private final Map<T, WeakReference<T>> instances = new WeakHashMap<>();

    /** Returns the live instance that equals the argument, or else the argument, which becomes that instance. */
    synchronized T intern(T value) {
        WeakReference<T> reference = instances.get(value);
        T existing = reference == null ? null : reference.get();
        if (existing != null) {
            return existing;
        }
        instances.put(value, new WeakReference<>(value));
        return value;
    }
}
