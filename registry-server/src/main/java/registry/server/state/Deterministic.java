package registry.server.state;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a class that runs while a command is applied. It must produce the same result on every
 * server, so {@code ArchitectureTest} forbids clocks and random numbers in it and in its nested
 * classes. Implementations of {@link Op} are checked without this annotation.
 */
@Retention(RetentionPolicy.CLASS)
@Target(ElementType.TYPE)
public @interface Deterministic {}
