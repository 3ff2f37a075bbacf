package registry.agent.local;

import registry.agent.local.LocalState.Source;

/**
 * The party that registers a service or check, and the terms on which it does so.
 *
 * @param admission runs after the permissions have been checked and before anything is changed. It
 *     rejects the registration by throwing.
 */
record Registrant(Authority authority, Source source, Runnable admission) {
    static final Registrant FILE = startup(Source.FILE);

    /** Returns the agent as it loads definitions at startup. */
    static Registrant startup(Source source) {
        return new Registrant(Authority.Agent.INSTANCE, source, () -> {});
    }
}
