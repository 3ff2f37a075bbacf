package registry.agent.http.forward;

import java.time.Duration;
import java.util.List;
import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.api.Judgement;
import registry.api.Judgement.Finding;
import registry.api.json.Json;
import registry.rpc.Answer;
import registry.rpc.Consistency;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.Trait;

/** {@code /v1/health/summary}: whether all is well. */
record HealthRoutes(ReadHandler reads) {
    /** How long the leader may take to judge, and then any other server. */
    private static final Duration PATIENCE = Duration.ofSeconds(1);

    void addTo(RouteTable.Builder table) {
        table.with(Need.SERVERS, Trait.NAMESPACED).add("GET", "/v1/health/summary", this::summary);
    }

    /**
     * Without a leader any server says why there is none, and judges what it knows. The answer
     * never waits for an election.
     */
    private Answer summary(Request request) throws InterruptedException {
        var wanted =
                ServerRequest.now(ServerRequest.HEALTH_SUMMARY, "", request.query().only("service"))
                        .withToken(request.token())
                        .askedBy(request.clientNetwork());
        ServerClient servers = reads.servers(request);

        for (Consistency each : List.of(Consistency.DEFAULT, Consistency.STALE)) {
            try {
                byte[] json = servers.read(wanted.with(each), PATIENCE).body();
                return Answer.json(request.pretty() ? Json.pretty(json) : json);
            } catch (ApiException e) {
                if (e.kind() != ApiException.Kind.NO_LEADER
                        && e.kind() != ApiException.Kind.TIMEOUT) {
                    throw e;
                }
            }
        }
        String problem = servers.clusterProblem().orElse(null);
        if (problem != null) {
            Finding finding =
                    Finding.of(Judgement.State.DOWN, Judgement.Subject.SERVERS, "", problem, null);
            byte[] json =
                    Json.write(
                            new Judgement(
                                    Judgement.State.DOWN,
                                    problem,
                                    false,
                                    true,
                                    0,
                                    List.of(finding)));
            return Answer.json(request.pretty() ? Json.pretty(json) : json);
        }
        throw new ApiException(
                ApiException.Kind.NO_LEADER,
                "No server answers this agent: " + String.join(", ", servers.peers()));
    }
}
