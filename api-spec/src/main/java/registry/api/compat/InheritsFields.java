package registry.api.compat;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a map component that collects additional JSON fields. The enclosing record accepts its own fields and also the
 * fields of every record type listed in {@code value}. The decoder stores the additional fields in the map as raw JSON,
 * keyed by field name.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface InheritsFields {
    Class<?>[] value();
}
