# shellcheck shell=bash
# Runs a Nomad job with workload identity against a dedicated registry agent whose default ACL policy is deny.
#   nomad-identity.sh NOMAD REGISTRY SCRATCH
set -u
. "$(dirname "$0")/common.sh"
NOMAD=$1
REGISTRY=$2
DIR=$3/nomad-identity
mkdir -p "$DIR"
read -r API SERVER LAN HTTP RPC SERF <<<"$(free_ports 6)"
OPERATOR_TOKEN=$(cat /proc/sys/kernel/random/uuid)
NOMAD_AGENT_TOKEN=$(cat /proc/sys/kernel/random/uuid)
AGENT=http://127.0.0.1:$API
export CONSUL_HTTP_ADDR=127.0.0.1:$API NOMAD_ADDR=http://127.0.0.1:$HTTP

cat >"$DIR/registry.hcl" <<C
node_name = "identity" server = true bootstrap_expect = 1 data_dir = "$DIR/registry"
bind_addr = "127.0.0.1" client_addr = "127.0.0.1"
ports { http = $API dns = -1 server = $SERVER serf_lan = $LAN serf_wan = -1 }
acl { enabled = true default_policy = "deny" tokens { initial_management = "$OPERATOR_TOKEN" } }
C
cat >"$DIR/nomad.hcl" <<C
bind_addr = "127.0.0.1"
data_dir = "$DIR/nomad"
disable_update_check = true
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
ports {
  http = $HTTP
  rpc  = $RPC
  serf = $SERF
}
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled           = true
  network_interface = "lo"
  options           = { "fingerprint.denylist" = "env_aws,env_azure,env_digitalocean,env_gce" }
}
plugin "raw_exec" {
  config { enabled = true }
}
consul {
  address = "$CONSUL_HTTP_ADDR"
  token   = "$NOMAD_AGENT_TOKEN"
  service_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
  task_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
}
C
# Run the job exactly as the guide shows it.
sed -n '/^job "greeter" {$/,/^}$/p' "$(dirname "$0")/../../../docs/guides/nomad-workload-identity.md" >"$DIR/job.hcl"

fail() {
    echo "$1"
    exit 1
}
as_operator() { CONSUL_HTTP_TOKEN=$OPERATOR_TOKEN "$@"; }
login_tokens() { get "acl/tokens?authmethod=nomad-workloads"; }
register_as_greeter() {
    curl -s -o /dev/null -w '%{http_code}' -H "X-Consul-Token: $SERVICE_TOKEN" -X PUT -d "{\"Name\":\"$1\"}" "$AGENT/v1/agent/service/register"
}

start "$DIR/registry.log" "$REGISTRY" agent -config-file "$DIR/registry.hcl"
wait_for_output serfHealth get health/node/identity
[ -n "$REGISTRY_ACL" ] && start "$DIR/neighbor.log" /usr/bin/python3 "$(dirname "$0")/neighbor.py" "$API"
put kv/greeting hello
# Nomad's own token cannot read keys, so the template renders only with the token of its task.
as_operator "$REGISTRY" acl policy create -name nomad-agent -rules 'agent_prefix "" { policy = "read" }
node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }' || exit 1
as_operator "$REGISTRY" acl token create -secret "$NOMAD_AGENT_TOKEN" -policy-name nomad-agent || exit 1

start "$DIR/nomad.log" "$NOMAD" agent -config "$DIR/nomad.hcl"
wait_for_output ready "$NOMAD" node status
as_operator "$NOMAD" setup consul -y -jwks-url "$NOMAD_ADDR/.well-known/jwks.json" || exit 1

"$NOMAD" job run -detach "$DIR/job.hcl" || exit 1
wait_for_output '"Service":"greeter"' get "health/service/greeter?passing"
PORT=$(get catalog/service/greeter | sed 's/.*"ServicePort":\([0-9]*\).*/\1/')
wait_for_output hello curl -s "http://127.0.0.1:$PORT/"
wait_for_output nomad-default-tasks login_tokens
SERVICE_TOKEN=$(get "acl/tokens?servicename=greeter" | sed -n 's/.*"SecretID":"\([^"]*\)".*/\1/p')
[ -n "$SERVICE_TOKEN" ] || fail "no login created a token for the service"
[ "$(register_as_greeter other)" = 403 ] || fail "the service's token can register another service"

"$NOMAD" job stop -purge greeter || exit 1
wait_for_output "[]" get catalog/service/greeter
# Garbage collection also unmounts the directories that Nomad mounts when it runs as root.
collect_garbage() { "$NOMAD" system gc && find "$DIR/nomad/alloc" -maxdepth 0 -empty -printf empty; }
wait_for_output empty collect_garbage
no_login_tokens() { [ "$(login_tokens)" = "[]" ] && echo none || login_tokens; }
wait_for_output none no_login_tokens

as_operator "$NOMAD" setup consul -destroy -y || exit 1
[ "$(get acl/auth-methods)$(get acl/binding-rules)" = "[][]" ] || fail "nomad setup consul -destroy left an auth method or a rule"
echo "a job logs in with workload identity, registers its service, reads a key, and logs out when stopped"
