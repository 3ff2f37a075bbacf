package registry.api.json;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a record that accepts unknown fields in a request body, because Consul also ignores unknown fields in that
 * object. Jackson's {@code ignoreUnknown} is not suitable for this purpose, because it would also make
 * {@link StrictJson} accept unknown fields.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
public @interface IgnoresUnknownFields {}
