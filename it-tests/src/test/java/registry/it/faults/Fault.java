package registry.it.faults;

/** The faults that a {@link Nemesis} injects. */
public enum Fault {
    KILL_LEADER(Effect.DISCONNECTED),
    KILL_FOLLOWER(Effect.DISCONNECTED),
    KILL_CLIENT(Effect.DISCONNECTED),
    KILL_ALL(Effect.NO_QUORUM),
    FREEZE_LEADER(Effect.DISCONNECTED),
    FREEZE_ANY(Effect.DISCONNECTED),
    CUT_OFF_LEADER(Effect.DISCONNECTED),
    CUT_OFF_FOLLOWER_AND_CLIENT(Effect.DISCONNECTED),
    /** All packets to one node are dropped. */
    DEAF(Effect.DISCONNECTED),
    /** All packets from one node are dropped. */
    MUTE(Effect.DISCONNECTED),
    /** Packets between the leader and one follower are dropped in one direction. */
    ONE_WAY(Effect.CONNECTED),
    /** A fifth of all packets is dropped. */
    LOSS(Effect.CONNECTED),
    /** All packets from and to one server are delayed by up to 300 ms. */
    DELAY(Effect.CONNECTED),
    FULL_DISK(Effect.MAY_EXIT),
    /** The wall clocks of some nodes are off by up to a day, for the rest of the test. */
    WRONG_CLOCKS(Effect.CONNECTED),
    POWER_CUT_OF_ONE(Effect.DISCONNECTED),
    POWER_CUT_OF_ALL(Effect.NO_QUORUM),
    HUNG_CLIENT_DISK(Effect.CONNECTED),
    HUNG_FOLLOWER_DISK(Effect.CONNECTED),
    HUNG_LEADER_DISK(Effect.CONNECTED),
    /** One agent is in a crash loop: it exits during startup, and a supervisor keeps restarting it. */
    CRASH_LOOP(Effect.DISCONNECTED),
    /** All hosts lose power, and one stays off. */
    POWER_CUT_ONE_STAYS_OFF(Effect.DISCONNECTED),
    /** A host loses power until it is marked as failed. It then returns without its application. */
    RETURN_WITHOUT_APPLICATION(Effect.CONNECTED),
    /** Two servers are killed, and later the third is restarted. */
    RESTART_WITHOUT_QUORUM(Effect.NO_QUORUM),
    /** A node dies, and an agent of a second cluster starts at its address. */
    REUSED_ADDRESS(Effect.DISCONNECTED),
    /**
     * A server that has the data of another cluster joins the cluster under test. Two of the three original servers are
     * then killed.
     */
    STRAY_SERVER(Effect.NO_QUORUM),
    /**
     * All servers are killed, and one of them is recovered with {@code peers.json}. The other two then start again with
     * their old data.
     */
    OLD_SERVERS_RETURN(Effect.DISCONNECTED);

    /** The state of the victims' agents during a fault. */
    enum Effect {
        /** The victims keep running and can reach a quorum. */
        CONNECTED,
        /** The victims are stopped or cut off from the quorum. All other agents can reach the quorum. */
        DISCONNECTED,
        /** The victims may keep running or exit. */
        MAY_EXIT,
        /** At least two of the three servers are stopped, so the cluster has no quorum. */
        NO_QUORUM
    }

    private final Effect effect;

    Fault(Effect effect) {
        this.effect = effect;
    }

    Effect effect() {
        return effect;
    }

    /** Returns whether the other agents must accept writes during the fault. */
    boolean keepsQuorum() {
        return effect != Effect.NO_QUORUM;
    }

    /**
     * Returns whether the fault is designed to test service discovery. Unless such a fault causes a loss of quorum, it
     * stays active until all connected agents list the correct instances.
     */
    boolean targetsDiscovery() {
        return switch (this) {
            case HUNG_CLIENT_DISK,
                    HUNG_FOLLOWER_DISK,
                    HUNG_LEADER_DISK,
                    CRASH_LOOP,
                    POWER_CUT_ONE_STAYS_OFF,
                    RETURN_WITHOUT_APPLICATION,
                    RESTART_WITHOUT_QUORUM,
                    REUSED_ADDRESS,
                    STRAY_SERVER,
                    OLD_SERVERS_RETURN -> true;
            default -> false;
        };
    }
}
