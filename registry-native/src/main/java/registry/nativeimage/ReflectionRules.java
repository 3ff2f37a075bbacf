package registry.nativeimage;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.graalvm.nativeimage.hosted.Feature;
import org.graalvm.nativeimage.hosted.RuntimeReflection;
import registry.agent.check.Check;

/**
 * Registers classes for reflection while {@code native-image} runs. These rules cover the classes for which a traced
 * list would depend on the data that the tests happen to send.
 */
public final class ReflectionRules implements Feature {
    private static final String JACKSON = "(com\\.fasterxml|tools)\\.jackson\\..*";
    private static final String PLUGIN_LOADERS = "(tools\\.jackson|com\\.alipay|org\\.jgroups|ch\\.qos)\\..*";
    private static final String COLLECTIONS = "(java\\.util|org\\.pcollections|registry)\\..*";
    private static final String RAFT_MESSAGES = "com\\.alipay\\.sofa\\.jraft\\..*(Requests|Outter)\\$.*";

    /** The messages that Protobuf's {@code toString} inspects to decide whether to redact a field. */
    private static final String FIELD_OPTIONS =
            "com\\.google\\.protobuf\\.DescriptorProtos\\$(FieldOptions|FeatureSet|UninterpretedOption)(\\$.*)?";

    private final Set<Class<?>> inspectable = ConcurrentHashMap.newKeySet();

    @Override
    public void beforeAnalysis(BeforeAnalysisAccess access) {
        for (Path jar : access.getApplicationClassPath()) {
            for (String name : classNames(jar)) {
                if (name.startsWith("registry.") && !name.startsWith(getClass().getPackageName())) {
                    registerOwnClass(access.findClassByName(name));
                } else if (name.matches(RAFT_MESSAGES) || name.matches(FIELD_OPTIONS)) {
                    registerMessage(access.findClassByName(name));
                }
            }
        }
        // Jackson inspects the actual class of each collection that it writes.
        for (Class<?> container : List.of(Iterable.class, Map.class)) {
            access.registerSubtypeReachabilityHandler(
                    (_, type) -> {
                        if (type.getName().matches(COLLECTIONS)) {
                            allowInspection(type);
                        }
                    },
                    container);
        }
        // If the JDK cannot parse a certificate's extension, it reads the field NAME of its class.
        access.registerSubtypeReachabilityHandler(
                (_, type) -> {
                    allowInspection(type);
                    RuntimeReflection.register(type.getDeclaredFields());
                },
                access.findClassByName("sun.security.x509.Extension"));
    }

    private static List<String> classNames(Path jar) {
        try (var file = new JarFile(jar.toFile())) {
            return file.stream()
                    .map(entry -> entry.getName().replace('/', '.'))
                    .filter(name -> name.endsWith(".class") && !name.endsWith("-info.class"))
                    .map(name -> name.substring(0, name.lastIndexOf('.')))
                    .toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void registerOwnClass(Class<?> type) {
        if (!isCreatedOrReadByLibrary(type)) {
            return;
        }
        allowInspection(type);
        RuntimeReflection.register(type.arrayType());
        RuntimeReflection.register(type.getDeclaredFields());
        RuntimeReflection.register(type.getDeclaredConstructors());
        for (Method method : type.getDeclaredMethods()) {
            if (hasJacksonAnnotation(method) || method.getName().matches("(get|is)[A-Z].*")) {
                RuntimeReflection.register(method);
            }
        }
        if (type.isRecord()) {
            for (RecordComponent component : type.getRecordComponents()) {
                RuntimeReflection.register(component.getAccessor());
                allowInspection(component.getType());
            }
        }
    }

    /** Allows the calls by name of Protobuf's {@code toString} and JRaft's message factory. */
    private void registerMessage(Class<?> type) {
        allowInspection(type);
        for (Method method : type.getDeclaredMethods()) {
            if (method.getName().matches("(get|has|newBuilder|parseFrom|valueOf).*")) {
                RuntimeReflection.register(method);
            }
        }
    }

    /** Allows listing the members of a type and of its supertypes, but not calling them. */
    private void allowInspection(Class<?> type) {
        if (!inspectable.add(type)) {
            return;
        }
        RuntimeReflection.register(type);
        RuntimeReflection.registerAllDeclaredConstructors(type);
        RuntimeReflection.registerAllDeclaredMethods(type);
        RuntimeReflection.registerAllMethods(type);
        RuntimeReflection.registerAllConstructors(type);
        RuntimeReflection.registerAllDeclaredFields(type);
        RuntimeReflection.registerAllFields(type);
        RuntimeReflection.registerAllRecordComponents(type);
        supertypes(type).forEach(this::allowInspection);
        // Jackson looks up the method that declares an anonymous class.
        if (type.isAnonymousClass()) {
            allowInspection(type.getEnclosingClass());
        }
    }

    private static boolean isCreatedOrReadByLibrary(Class<?> type) {
        return type.isRecord()
                || type.isEnum()
                || Check.class.isAssignableFrom(type)
                || isPlugin(type)
                || hasJacksonAnnotation(type)
                || hasJacksonAnnotation(type.getDeclaredConstructors())
                || hasJacksonAnnotation(type.getDeclaredMethods())
                || hasJacksonAnnotation(type.getDeclaredFields());
    }

    /** Returns whether the type extends or implements a type of a library that loads plugins. */
    private static boolean isPlugin(Class<?> type) {
        return type.getName().matches(PLUGIN_LOADERS) || supertypes(type).anyMatch(ReflectionRules::isPlugin);
    }

    private static Stream<Class<?>> supertypes(Class<?> type) {
        return Stream.concat(Stream.ofNullable(type.getSuperclass()), Stream.of(type.getInterfaces()));
    }

    private static boolean hasJacksonAnnotation(AnnotatedElement... elements) {
        return Stream.of(elements)
                .flatMap(element -> Stream.of(element.getAnnotations()))
                .anyMatch(annotation -> annotation.annotationType().getName().matches(JACKSON));
    }
}
