package example;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;
import registry.test.TestClusterExtension;

/** The example in {@code docs/guides/testing.md} of a cluster for several test classes. */
abstract class SharedClusterBase {
    @RegisterExtension
    static final TestClusterExtension cluster = TestClusterExtension.of(1);

    static {
        cluster.start();
    }

    @BeforeEach
    void resetCluster() {
        cluster.reset();
    }
}
