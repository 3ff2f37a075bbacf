package registry.agent.config;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import registry.agent.check.CheckDefinition;
import registry.api.Weights;
import registry.api.compat.RequestBodyDecoder;

/** Parses a service definition in the format of API requests and of the files in Consul's data directory. */
public final class ServiceDefinitionParser {
    private static final CheckDefinition NO_CHECK =
            RequestBodyDecoder.read("{}".getBytes(StandardCharsets.US_ASCII), in -> in.record(CheckDefinition.class));

    private ServiceDefinitionParser() {}

    /**
     * Parses a service definition. An empty {@code Check} object is ignored, because Go clients may send one for a
     * service that has no check.
     */
    public static ServiceDefinition service(RequestBodyDecoder body) {
        body.limit("Tags", DefinitionValidator.MAX_TAGS, DefinitionValidator.TOO_MANY_TAGS);
        body.limit("Checks", DefinitionValidator.MAX_CHECKS, DefinitionValidator.TOO_MANY_CHECKS);
        CheckDefinition check = body.optional("Check", CheckDefinition.class);
        // If the request has a Weights object, a weight that is missing from it is 0 rather than the default.
        Weights weights = body.optional("Weights", Weights.class);
        ServiceDefinition service = body.record(ServiceDefinition.class);
        // Some clients for Consul 1.6 and earlier send these extra fields, so ignore them. The fields "Service" and
        // "Datacenter" also appear when a client reuses the output of /v1/agent/services to register a service.
        body.ignore("ServiceWeights", "Service", "Datacenter");
        var checks = new ArrayList<>(service.checks());
        if (check != null && !check.equals(NO_CHECK)) {
            checks.addFirst(check);
        }
        return service.with(service.token(), checks, weights == null ? Weights.DEFAULT : weights);
    }
}
