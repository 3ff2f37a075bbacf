package registry.server.raft;

import com.alipay.sofa.jraft.Lifecycle;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft component that needs no initialization or shutdown. Any resources that the component uses are closed by its
 * owner.
 */
interface NoOpLifecycle extends Lifecycle<Void> {
    @Override
    default boolean init(@Nullable Void options) {
        return true;
    }

    @Override
    default void shutdown() {}
}
