package registry.server.state;

import java.io.IOException;

/**
 * Signals that a snapshot requires a higher feature level than the maximum that was passed to {@link StateCodec#read}.
 */
public final class FeatureLevelException extends IOException {
    private final int requiredLevel;

    FeatureLevelException(int requiredLevel, int acceptedLevel) {
        super(
                "the snapshot requires feature level %d, but only level %d is available; use a newer version of registry to load this snapshot"
                        .formatted(requiredLevel, acceptedLevel));
        this.requiredLevel = requiredLevel;
    }

    public int requiredLevel() {
        return requiredLevel;
    }
}
