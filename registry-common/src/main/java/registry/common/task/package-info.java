/**
 * Long-lived background tasks and the clock that drives them. To write a file in the background, use
 * {@code registry.common.os.BackgroundWriter}.
 */
@org.jspecify.annotations.NullMarked
package registry.common.task;
