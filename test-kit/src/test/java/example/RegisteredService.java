package example;

import com.ecwid.consul.ConsulException;
import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.OperationException;
import com.ecwid.consul.v1.agent.model.NewService;

/** A service that registers itself at startup and then reports to a TTL check. */
abstract class RegisteredService {
    final ConsulClient consul;
    final String checkId;
    private final NewService definition = new NewService();

    RegisteredService(ConsulClient consul, String name) {
        this.consul = consul;
        checkId = "service:" + name;
        var check = new NewService.Check();
        check.setTtl("10m");
        check.setStatus("passing");
        definition.setName(name);
        definition.setCheck(check);
        register();
    }

    final void register() {
        consul.agentServiceRegister(definition);
    }

    abstract void heartbeat();

    static final class Faulty extends RegisteredService {
        Faulty(ConsulClient consul, String name) {
            super(consul, name);
        }

        @Override
        void heartbeat() {
            try {
                consul.agentCheckPass(checkId);
            } catch (ConsulException e) {
                // BUG: assumes that a later heartbeat will succeed.
            }
        }
    }

    static final class Corrected extends RegisteredService {
        Corrected(ConsulClient consul, String name) {
            super(consul, name);
        }

        @Override
        void heartbeat() {
            try {
                consul.agentCheckPass(checkId);
            } catch (OperationException rejected) {
                register();
            } catch (ConsulException unreachable) {
                // The agent may be restarting. The next heartbeat tries again.
            }
        }
    }
}
