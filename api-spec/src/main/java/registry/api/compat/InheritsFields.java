package registry.api.compat;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Lets a record accept the JSON fields of the given records in addition to its own. The annotated
 * component receives these additional fields as a map from field name to raw JSON.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface InheritsFields {
    Class<?>[] value();
}
