# Configuration of the registry agent. All keys are described in docs/reference/agent-configuration.md.
#
# The agent reads this file first and then the *.hcl and *.json files in /etc/consul.d, whose settings take precedence.
# Put service and check definitions there, one file per service.
#   systemctl reload registry    applies changes to reloadable keys, such as services, checks and watches
#   systemctl restart registry   applies all other changes

# The agent's persistent state. Keep it on a local disk, and never share it between nodes.
data_dir = "/var/lib/registry"

# These settings run a single server that is reachable only from this host.
server           = true
bootstrap_expect = 1
bind_addr        = "127.0.0.1"

# For a cluster of three servers, use these settings on each server, with its own bind_addr:
#   bootstrap_expect = 3
#   bind_addr        = "10.0.0.1"
#   retry_join       = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
# On all other hosts, also set server = false and remove bootstrap_expect.

# The address of the HTTP API and DNS. Use 0.0.0.0 to accept requests from other hosts.
# client_addr = "127.0.0.1"

# Serves the web UI at http://127.0.0.1:8500/ui/.
ui_config { enabled = true }

# Encrypts traffic between agents. Generate a key with `registry keygen` and use the same key on all nodes.
# encrypt = ""

# Enables ACLs. "warn" allows the requests that "deny" would deny, and records them. See docs/guides/enable-acls.md.
# acl { enabled = true  default_policy = "warn" }

# Set this to true to allow registering script checks through the HTTP API. Script checks in configuration files are allowed by default.
# enable_script_checks = false
