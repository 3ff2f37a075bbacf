# Two Vaults that keep their data, their lock and their registration here.
#   vault.sh VAULT SCRATCH
set -u
. "$(dirname "$0")/common.sh"
VAULT=$1
DIR=$2/vault
mkdir -p "$DIR"
read -r ONE TWO CLUSTER1 CLUSTER2 <<<"$(free_ports 4)"
server() {
    cat >"$DIR/$1.hcl" <<C
storage "consul" { address = "$CONSUL_HTTP_ADDR" token = "$CLIENT_TOKEN" path = "vault/" }
service_registration "consul" { address = "$CONSUL_HTTP_ADDR" token = "$CLIENT_TOKEN" }
listener "tcp" { address = "127.0.0.1:$1" cluster_address = "127.0.0.1:$2" tls_disable = 1 }
api_addr = "http://127.0.0.1:$1"
cluster_addr = "https://127.0.0.1:$2"
disable_mlock = true
C
    start "$DIR/$1.log" "$VAULT" server -config="$DIR/$1.hcl"
}
# A command for the Vault at that port.
at() { VAULT_ADDR=http://127.0.0.1:$1 "$VAULT" "${@:2}"; }
active() { get "health/service/vault?passing&tag=active"; }

server "$ONE" "$CLUSTER1"
until_says '"initialized": false' at "$ONE" status -format=json
at "$ONE" operator init -key-shares=1 -key-threshold=1 >"$DIR/keys" || exit 1
KEY=$(sed -n 's/^Unseal Key 1: //p' "$DIR/keys")
VAULT_TOKEN=$(sed -n 's/^Initial Root Token: //p' "$DIR/keys")
export VAULT_TOKEN
at "$ONE" operator unseal "$KEY" >/dev/null || exit 1
until_says "\"Port\":$ONE," active
at "$ONE" secrets enable -path=kept kv && at "$ONE" kv put kept/a word=hello || exit 1

server "$TWO" "$CLUSTER2"
until_says '"initialized": true' at "$TWO" status -format=json
at "$TWO" operator unseal "$KEY" >/dev/null || exit 1
until_says "\"Port\":$TWO," get "health/service/vault?passing&tag=standby"
at "$ONE" operator seal || exit 1
until_says "\"Port\":$TWO," active
until_says hello at "$TWO" kv get kept/a

at "$ONE" operator unseal "$KEY" >/dev/null || exit 1
until_says "\"Port\":$ONE," get "health/service/vault?passing&tag=standby"
kill -9 "${STARTED[1]}"
until_says "\"Port\":$ONE," active
until_says hello at "$ONE" kv get kept/a

if [ -n "$OPERATOR_TOKEN" ]; then
    at "$ONE" secrets enable consul &&
        at "$ONE" write consul/config/access address="$CONSUL_HTTP_ADDR" token="$OPERATOR_TOKEN" &&
        at "$ONE" write consul/roles/reader consul_policies=builtin/global-read-only || exit 1
    SECRET=$(at "$ONE" read -field=token consul/creds/reader) || exit 1
    self() { curl -s -H "X-Consul-Token: $SECRET" "$AGENT/v1/acl/token/self"; }
    until_says builtin/global-read-only self
    at "$ONE" lease revoke -prefix consul/creds || exit 1
    until_says "ACL not found" self
fi
echo "leads when the other one is sealed, and when it is killed; keeps its secrets; issues tokens"
