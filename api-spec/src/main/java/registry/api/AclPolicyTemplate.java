package registry.api;

/**
 * A template from which policies are generated.
 *
 * @param schema the JSON schema of the template's variables, or empty if there are none
 */
public record AclPolicyTemplate(String templateName, String schema, String template, String description) {}
