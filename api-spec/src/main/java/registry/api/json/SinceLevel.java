package registry.api.json;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Declares the feature level that introduced a record component or an enum constant. It applies to the types that Raft
 * replicates: commands and state store rows. A command or row requires the declared level if it uses the constant or
 * sets the component. A component is unset if it is null or empty. A primitive component is unset if it is zero or
 * false.
 *
 * <p>Servers at a lower level reject unknown fields, so an unset component must be omitted from the JSON. Annotate it
 * with {@code @JsonInclude(NON_DEFAULT)} or {@code NON_EMPTY}.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.RECORD_COMPONENT, ElementType.FIELD})
public @interface SinceLevel {
    int value();
}
