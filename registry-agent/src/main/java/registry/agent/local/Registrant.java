package registry.agent.local;

import registry.agent.local.LocalState.Source;

/**
 * The party that registers a service or check, and the terms on which it does so.
 *
 * @param isReload whether the definition comes from a configuration reload. A reload removes the
 *     embedded checks that were deleted from the file, and does not run unchanged checks again.
 * @param admission runs after the permissions have been checked and before anything is changed. It
 *     rejects the registration by throwing.
 */
record Registrant(Authority authority, Source source, boolean isReload, Runnable admission) {
    static final Registrant RELOAD =
            new Registrant(Authority.Agent.INSTANCE, Source.FILE, true, () -> {});

    /** Returns the agent as it loads definitions at startup. */
    static Registrant startup(Source source) {
        return new Registrant(Authority.Agent.INSTANCE, source, false, () -> {});
    }
}
