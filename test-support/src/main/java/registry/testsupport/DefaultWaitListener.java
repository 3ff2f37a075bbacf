package registry.testsupport;

import org.awaitility.Awaitility;
import org.junit.platform.launcher.LauncherSession;
import org.junit.platform.launcher.LauncherSessionListener;

/**
 * Makes {@link Waits#WAIT_TIMEOUT} the default of Awaitility. JUnit finds this listener on the class path, so it
 * applies under Maven, in an IDE and under any other launcher.
 */
public final class DefaultWaitListener implements LauncherSessionListener {
    @Override
    public void launcherSessionOpened(LauncherSession session) {
        Awaitility.setDefaultTimeout(Waits.WAIT_TIMEOUT);
    }
}
