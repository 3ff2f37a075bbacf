package registry.api;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;

/**
 * The body of {@code PUT /v1/catalog/deregister}. If both IDs are empty, the whole node is deregistered. A service ID
 * takes precedence over a check ID.
 */
@JsonIgnoreProperties({"Token", "Address"})
public record CatalogDeregistration(String datacenter, String node, String serviceId, String checkId) {}
