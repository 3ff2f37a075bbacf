/** Long-lived background tasks and the clock that drives them. */
@org.jspecify.annotations.NullMarked
package registry.common.task;
