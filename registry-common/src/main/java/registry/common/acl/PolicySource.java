package registry.common.acl;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The policy texts from which a {@link CompiledPolicy} is compiled. Instances are interned, so that tokens with the
 * same policies share one result. The result refers back to its source, so both stay interned for exactly as long as
 * the result is in use. This class is thread-safe.
 */
final class PolicySource {
    private static final WeakInterner<PolicySource> INTERNED = new WeakInterner<>();

    private final List<PolicyText> texts;
    private final boolean allowByDefault;

    @GuardedBy("this")
    private @Nullable CompiledPolicy compiled;

    private PolicySource(List<String> texts, boolean allowByDefault) {
        this.texts = texts.stream().map(PolicyText::of).toList();
        this.allowByDefault = allowByDefault;
    }

    static PolicySource of(List<String> texts, boolean allowByDefault) {
        return INTERNED.intern(new PolicySource(texts, allowByDefault));
    }

    List<PolicyText> texts() {
        return texts;
    }

    boolean allowByDefault() {
        return allowByDefault;
    }

    synchronized CompiledPolicy compiled() {
        if (compiled == null) {
            compiled = CompiledPolicy.compile(this);
        }
        return compiled;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof PolicySource source
                && allowByDefault == source.allowByDefault
                && texts.equals(source.texts);
    }

    @Override
    public int hashCode() {
        return 31 * texts.hashCode() + Boolean.hashCode(allowByDefault);
    }
}
