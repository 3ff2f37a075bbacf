package registry.nativeimage;

import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.ser.BeanPropertyWriter;

/**
 * Makes Jackson read properties through reflection, which GraalVM compiles. Jackson would create method handles at run
 * time, and the executable can only interpret those.
 */
@TargetClass(BeanPropertyWriter.class)
final class ReflectiveGetters {
    @Substitute
    @Nullable
    Object get(Object bean) throws Throwable {
        Member member = ((BeanPropertyWriter) (Object) this).getMember().getMember();
        try {
            return member instanceof Method getter ? getter.invoke(bean, (Object[]) null) : ((Field) member).get(bean);
        } catch (InvocationTargetException e) {
            throw e.getTargetException();
        }
    }
}
