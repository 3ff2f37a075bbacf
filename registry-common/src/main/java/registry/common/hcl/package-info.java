/** The parser for HCL, the syntax of configuration files and ACL rules. */
@org.jspecify.annotations.NullMarked
package registry.common.hcl;
