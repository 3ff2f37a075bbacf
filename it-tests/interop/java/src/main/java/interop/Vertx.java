package interop;

import io.vertx.core.Future;
import io.vertx.ext.consul.CheckOptions;
import io.vertx.ext.consul.ConsulClient;
import io.vertx.ext.consul.ConsulClientOptions;
import io.vertx.ext.consul.KeyValueOptions;
import io.vertx.ext.consul.ServiceOptions;
import io.vertx.ext.consul.SessionOptions;
import io.vertx.ext.consul.Watch;
import io.vertx.ext.consul.policy.AclPolicy;
import io.vertx.ext.consul.token.AclToken;
import io.vertx.ext.consul.token.CloneAclTokenOptions;
import io.vertx.ext.consul.token.PolicyLink;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Tests {@code io.vertx:vertx-consul-client}, including its service watch. */
final class Vertx {
    private Vertx() {}

    private static <T> T get(Future<T> future) throws Exception {
        return future.toCompletionStage().toCompletableFuture().get(10, TimeUnit.SECONDS);
    }

    public static void main(String[] args) throws Exception {
        var vertx = io.vertx.core.Vertx.vertx();
        var options = new ConsulClientOptions();
        options.setHost(Work.HOST).setPort(Work.PORT);
        if (!Work.TOKEN.isEmpty()) {
            options.setAclToken(Work.TOKEN);
        }
        ConsulClient client = ConsulClient.create(vertx, options);
        String id = Work.NAME + "-1";
        get(
                client.registerService(
                        new ServiceOptions()
                                .setId(id)
                                .setName(Work.NAME)
                                .setPort(8080)
                                .setTags(List.of("a"))
                                .setCheckOptions(new CheckOptions().setTtl("10m"))));
        var passing = new AtomicInteger();
        Watch.service(Work.NAME, vertx, options)
                .setHandler(result -> {
                    Work.notified();
                    if (result.succeeded()) {
                        passing.set(
                                (int)
                                        result.nextResult().getList().stream()
                                                .filter(entry ->
                                                        entry.aggregatedStatus()
                                                                .name()
                                                                .equals("PASSING"))
                                                .count());
                    }
                })
                .start();
        get(client.passCheck("service:" + id));
        Work.within(5000, () -> passing.get() == 1, "the watch reports the passing instance");
        Work.quietPeriod();

        String key = Work.NAME + "/key";
        Work.check(get(client.putValue(key, "value")), "put");
        Work.check(get(client.getValue(key)).getValue().equals("value"), "get");
        String session =
                get(
                        client.createSessionWithOptions(
                                new SessionOptions().setName("vertx").setLockDelay(0)));
        Work.check(
                get(
                        client.putValueWithOptions(
                                key, "mine", new KeyValueOptions().setAcquireSession(session))),
                "acquire");
        Work.check(get(client.getValue(key)).getSession().equals(session), "holder");
        get(client.destroySession(session));
        get(client.deregisterService(id));
        if (Work.TOKEN.isEmpty()) {
            Work.done("services, checks, watch, kv, sessions and locks");
        }
        tokensAndPolicies(client);
        Work.done("services, checks, watch, kv, sessions and locks, policies, tokens");
    }

    private static void tokensAndPolicies(ConsulClient client) throws Exception {
        String rules = "key_prefix \"" + Work.NAME + "\" { policy = \"read\" }";
        String policy =
                get(client.createAclPolicy(new AclPolicy().setName(Work.NAME).setRules(rules)));
        Work.check(get(client.readPolicy(policy)).getRules().equals(rules), "policy");
        Work.check(
                get(client.readPolicyByName(Work.NAME)).getId().equals(policy), "policy by name");
        get(
                client.updatePolicy(
                        policy,
                        new AclPolicy().setName(Work.NAME).setRules(rules).setDescription("d")));
        Work.check(
                get(client.getAclPolicies()).stream().anyMatch(p -> p.getId().equals(policy)),
                "policies");

        var link = new PolicyLink().setId(policy);
        var token = get(client.createAclToken(new AclToken().addPolicy(link)));
        String accessor = token.getAccessorId();
        Work.check(token.getPolicies().get(0).getName().equals(Work.NAME), "token's policy");
        get(
                client.updateAclToken(
                        accessor, new AclToken().addPolicy(link).setDescription("changed")));
        Work.check(get(client.readAclToken(accessor)).getDescription().equals("changed"), "token");
        var copy =
                get(
                        client.cloneAclToken(
                                accessor, new CloneAclTokenOptions().setDescription("copy")));
        Work.check(
                get(client.getAclTokens()).stream()
                        .anyMatch(t -> t.getAccessorId().equals(copy.getAccessorId())),
                "tokens");
        for (String id : List.of(accessor, copy.getAccessorId())) {
            Work.check(get(client.deleteAclToken(id)), "token deleted");
        }
        Work.check(get(client.deletePolicy(policy)), "policy deleted");
    }
}
