package registry.server.state;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * An annotation for classes that run while a command is applied. Such a class must produce the same result on every
 * server, so {@code ArchitectureTest} forbids clocks and random numbers in it and in its nested classes.
 * Implementations of {@link Op} are checked without this annotation.
 */
@Retention(RetentionPolicy.CLASS)
@Target(ElementType.TYPE)
public @interface Deterministic {}
