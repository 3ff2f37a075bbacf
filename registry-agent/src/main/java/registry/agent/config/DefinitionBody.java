package registry.agent.config;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import registry.agent.check.CheckDefinition;
import registry.api.Weights;
import registry.api.compat.GoBody;

/** Reads the definition of a service, as requests and Consul's own files have it. */
public final class DefinitionBody {
    private static final CheckDefinition NO_CHECK =
            GoBody.read(
                    "{}".getBytes(StandardCharsets.US_ASCII),
                    in -> in.record(CheckDefinition.class));

    private DefinitionBody() {}

    /** An empty {@code Check} is none: programs write it for a structure that was not filled in. */
    public static ServiceDefinition service(GoBody body) {
        body.limit("Tags", DefinitionRules.MAX_TAGS, DefinitionRules.TOO_MANY_TAGS);
        body.limit("Checks", DefinitionRules.MAX_CHECKS, DefinitionRules.TOO_MANY_CHECKS);
        CheckDefinition check = body.optional("Check", CheckDefinition.class);
        // Of weights that are given, an absent member is 0.
        Weights weights = body.optional("Weights", Weights.class);
        ServiceDefinition service = body.record(ServiceDefinition.class);
        // Clients older than Consul 1.7 send these, or a service as /v1/agent/services shows it.
        body.ignore("ServiceWeights", "Service", "Datacenter");
        var checks = new ArrayList<>(service.checks());
        if (check != null && !check.equals(NO_CHECK)) {
            checks.addFirst(check);
        }
        return service.with(service.token(), checks, weights == null ? Weights.DEFAULT : weights);
    }
}
