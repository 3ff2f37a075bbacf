package registry.api.json;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Declares the feature level that introduced a record component or an enum constant of a replicated
 * command or row. A command or row requires that level if it uses the constant or sets the
 * component. A component is unset if it is null, empty, zero or false.
 *
 * <p>Servers at a lower level reject unknown fields, so an unset component must be omitted from the
 * JSON. Annotate it with {@code @JsonInclude(NON_DEFAULT)} or {@code NON_EMPTY}.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.RECORD_COMPONENT, ElementType.FIELD})
public @interface SinceLevel {
    int value();
}
