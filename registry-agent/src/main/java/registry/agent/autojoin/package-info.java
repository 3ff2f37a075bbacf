/**
 * Cloud auto-join: the {@code provider=} and {@code exec=} entries of {@code retry_join} and {@code retry_join_wan}.
 * Only the configuration may create such an entry, because it can run a command.
 */
@NullMarked
package registry.agent.autojoin;

import org.jspecify.annotations.NullMarked;
