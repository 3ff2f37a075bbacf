package registry.server.raft;

import com.alipay.sofa.jraft.Lifecycle;
import org.jspecify.annotations.Nullable;

/** A part of the engine that works as soon as it is made; its owner closes what it uses. */
interface NoOpLifecycle extends Lifecycle<Void> {
    @Override
    default boolean init(@Nullable Void options) {
        return true;
    }

    @Override
    default void shutdown() {}
}
