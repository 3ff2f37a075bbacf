package registry.common.acl;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The text of one policy. Instances are interned, so that a policy is parsed once for all combinations of policies that
 * contain it. This class is thread-safe.
 */
final class PolicyText {
    private static final WeakInterner<PolicyText> INTERNED = new WeakInterner<>();

    private final String text;

    @GuardedBy("this")
    private @Nullable List<Rule> rules;

    private PolicyText(String text) {
        this.text = text;
    }

    static PolicyText of(String text) {
        return INTERNED.intern(new PolicyText(text));
    }

    synchronized List<Rule> rules() {
        if (rules == null) {
            rules = PolicyParser.parseStored(text);
        }
        return rules;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof PolicyText policy && text.equals(policy.text);
    }

    @Override
    public int hashCode() {
        return text.hashCode();
    }
}
