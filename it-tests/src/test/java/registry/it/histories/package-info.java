/**
 * Tests of histories, which are sequences of an operator's steps. Operator histories, such as replacing a server, test
 * that a cluster which reports health survives its next failure. Routine histories, such as adding a check, test that
 * ordinary work costs no request and raises no alarm.
 */
@NullMarked
package registry.it.histories;

import org.jspecify.annotations.NullMarked;
