package registry.api.json;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a record whose unknown fields Consul accepts in request bodies. Unlike Jackson's {@code
 * ignoreUnknown}, this does not affect {@link StrictJson}.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
public @interface IgnoresUnknownFields {}
