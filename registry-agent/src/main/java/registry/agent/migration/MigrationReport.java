package registry.agent.migration;

import java.util.List;

/**
 * The result of a {@link MigrationCheck}. The host passes if nothing is rejected.
 *
 * @param supported each key that takes effect, as {@code FILE: KEY}
 * @param ignored the keys that have no effect. They need attention only if a warning names them.
 * @param unchecked what the operator has to verify, because the check cannot
 * @param warnings differences that may matter, depending on the site
 * @param rejected problems that would stop this host from working, each with its remedy
 */
public record MigrationReport(
        List<String> supported,
        List<String> ignored,
        List<String> unchecked,
        List<String> warnings,
        List<String> rejected) {}
