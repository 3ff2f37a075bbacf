package registry.agent.local;

import registry.agent.local.LocalState.Source;
import registry.common.acl.Authorizer;

/**
 * The party that registers a service or check, and the terms on which it does so.
 *
 * @param admission runs after the permissions have been checked and before anything is changed. It rejects the
 *     registration by throwing.
 */
record Registrant(Authority authority, Source source, Runnable admission) {
    static final Registrant FILE = startup(Source.FILE);

    /** Returns a client of the HTTP API. */
    static Registrant api(Authorizer caller, Runnable admission) {
        return new Registrant(new Authority.Caller(caller), Source.API, admission);
    }

    /** Returns the agent as it loads definitions, at startup or on reload. */
    static Registrant startup(Source source) {
        return new Registrant(Authority.Agent.INSTANCE, source, () -> {});
    }
}
