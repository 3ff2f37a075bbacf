package registry.nativeimage;

import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.TargetClass;

/**
 * Sets system properties as GraalVM's own parser does for {@code -D}. {@link System#setProperty} is not enough, because
 * the JDK uses the initial value of some properties, such as {@code java.io.tmpdir}.
 */
@TargetClass(className = "com.oracle.svm.core.jdk.SystemPropertiesSupport")
final class InitialProperties {
    @Alias
    static native InitialProperties singleton();

    @Alias
    native void initializeProperty(String name, String value);
}
