/** Tests of federated datacenters and ACL replication. */
@NullMarked
package registry.it.datacenters;

import org.jspecify.annotations.NullMarked;
