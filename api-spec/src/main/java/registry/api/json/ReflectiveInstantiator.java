package registry.api.json;

import java.lang.reflect.Constructor;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.deser.ValueInstantiator;
import tools.jackson.databind.deser.std.StdValueInstantiator;
import tools.jackson.databind.introspect.AnnotatedConstructor;
import tools.jackson.databind.module.SimpleValueInstantiators;

/**
 * Calls the constructor of a record through reflection. Jackson would use {@code MethodHandle.invokeWithArguments},
 * which generates classes for each signature, even in a short command whose launcher has selected native reflection.
 */
final class ReflectiveInstantiator extends StdValueInstantiator {
    private final Constructor<?> constructor;

    private ReflectiveInstantiator(StdValueInstantiator standard, Constructor<?> constructor) {
        super(standard);
        this.constructor = constructor;
    }

    @Override
    public Object createFromObjectWith(DeserializationContext context, Object[] arguments) {
        try {
            return constructor.newInstance(arguments);
        } catch (ReflectiveOperationException | IllegalArgumentException e) {
            // An error such as a lack of memory must not be reported as invalid input.
            if (e.getCause() instanceof Error error) {
                throw error;
            }
            return context.handleInstantiationProblem(getValueClass(), arguments, rewrapCtorProblem(context, e));
        }
    }

    /** Replaces Jackson's instantiator for each type that is created by a constructor with arguments. */
    static final class Provider extends SimpleValueInstantiators {
        @Override
        public ValueInstantiator modifyValueInstantiator(
                DeserializationConfig config, BeanDescription.Supplier type, ValueInstantiator instantiator) {
            return instantiator instanceof StdValueInstantiator standard
                            && standard.getWithArgsCreator() instanceof AnnotatedConstructor creator
                    ? new ReflectiveInstantiator(standard, creator.getAnnotated())
                    : instantiator;
        }
    }
}
