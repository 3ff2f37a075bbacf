package registry.agent.config;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import registry.agent.check.CheckDefinition;
import registry.api.Weights;
import registry.api.compat.RequestBodyDecoder;

/** Reads the definition of a service, as requests and Consul's own files have it. */
public final class ServiceDefinitionParser {
    private static final CheckDefinition NO_CHECK =
            RequestBodyDecoder.read(
                    "{}".getBytes(StandardCharsets.US_ASCII),
                    in -> in.record(CheckDefinition.class));

    private ServiceDefinitionParser() {}

    /** An empty {@code Check} is none: programs write it for a structure that was not filled in. */
    public static ServiceDefinition service(RequestBodyDecoder body) {
        body.limit("Tags", DefinitionValidator.MAX_TAGS, DefinitionValidator.TOO_MANY_TAGS);
        body.limit("Checks", DefinitionValidator.MAX_CHECKS, DefinitionValidator.TOO_MANY_CHECKS);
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
