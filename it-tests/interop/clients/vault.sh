# shellcheck shell=bash
# Runs the examples of docs/guides/vault.md with two Vault servers.
#   vault.sh VAULT SCRATCH
set -u
. "$(dirname "$0")/common.sh"
VAULT=$1
DIR=$2/vault
mkdir -p "$DIR"
read -r ONE TWO CLUSTER1 CLUSTER2 <<<"$(free_ports 4)"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=vault -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$DIR/tls.key" -out "$DIR/tls.crt" || exit 1
export VAULT_CACERT=$DIR/tls.crt
# The test may lack the capability to lock memory.
echo "disable_mlock = true" >"$DIR/mlock.hcl"
server() {
    documented vault vault.hcl 10.0.0.1=127.0.0.1 "8200=$1" "8201=$2" "/opt/vault/tls=$DIR" >"$DIR/$1.hcl" || exit 1
    start "$DIR/$1.log" env CONSUL_HTTP_TOKEN="$CLIENT_TOKEN" "$VAULT" server -config="$DIR/$1.hcl" -config="$DIR/mlock.hcl"
}
# Runs a vault command against the server on the given port: vault_at PORT ARGUMENT...
vault_at() { VAULT_ADDR=https://127.0.0.1:$1 "$VAULT" "${@:2}"; }
active() { get "health/service/vault?passing&tag=active"; }

server "$ONE" "$CLUSTER1"
wait_for_output '"initialized": false' vault_at "$ONE" status -format=json
vault_at "$ONE" operator init -key-shares=1 -key-threshold=1 >"$DIR/keys" || exit 1
KEY=$(sed -n 's/^Unseal Key 1: //p' "$DIR/keys")
VAULT_TOKEN=$(sed -n 's/^Initial Root Token: //p' "$DIR/keys")
export VAULT_TOKEN
vault_at "$ONE" operator unseal "$KEY" >/dev/null || exit 1
wait_for_output "\"Port\":$ONE," active
vault_at "$ONE" secrets enable -path=kept kv && vault_at "$ONE" kv put kept/a word=hello || exit 1

server "$TWO" "$CLUSTER2"
wait_for_output '"initialized": true' vault_at "$TWO" status -format=json
vault_at "$TWO" operator unseal "$KEY" >/dev/null || exit 1
wait_for_output "\"Port\":$TWO," get "health/service/vault?passing&tag=standby"
"$QUIET_PERIOD" 60 \
    elections 0 "cat '$DIR'/*.log | grep -c 'acquired lock'" \
    registrations 0 'grep -c /agent/service/register "$REQUEST_LOG"' || exit 1
vault_at "$ONE" operator seal || exit 1
wait_for_output "\"Port\":$TWO," active
wait_for_output hello vault_at "$TWO" kv get kept/a

vault_at "$ONE" operator unseal "$KEY" >/dev/null || exit 1
wait_for_output "\"Port\":$ONE," get "health/service/vault?passing&tag=standby"
kill -9 "${STARTED[1]}"
wait_for_output "\"Port\":$ONE," active
wait_for_output hello vault_at "$ONE" kv get kept/a

if [ -n "$OPERATOR_TOKEN" ]; then
    MANAGEMENT_TOKEN=$OPERATOR_TOKEN VAULT_ADDR=https://127.0.0.1:$ONE PATH=${VAULT%/*}:$PATH \
        run_documented vault "secrets enable" || exit 1
    SECRET=$(vault_at "$ONE" read -field=token consul/creds/reader) || exit 1
    self() { curl -s -H "X-Consul-Token: $SECRET" "$AGENT/v1/acl/token/self"; }
    wait_for_output builtin/global-read-only self
    vault_at "$ONE" lease revoke -prefix consul/creds || exit 1
    wait_for_output "ACL not found" self
fi
echo "failover after seal and after kill, secret storage, ACL token issuance"
