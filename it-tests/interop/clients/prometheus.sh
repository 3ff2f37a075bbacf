# shellcheck shell=bash
# Runs the examples of docs/guides/prometheus.md.
#   prometheus.sh PROMETHEUS SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$2/prometheus
mkdir -p "$DIR/www/actuator"
echo "orders_total 42" >"$DIR/www/actuator/prometheus"
read -r WEB ORDERS <<<"$(free_ports 2)"
documented prometheus prometheus.yml >"$DIR/prometheus.yml" || exit 1
serve_files "$ORDERS"
register_documented prometheus orders.hcl "8080=$ORDERS"
put agent/service/register '{"Name": "untagged", "Port": 1}'
start "$DIR/log" env CONSUL_HTTP_TOKEN="$CLIENT_TOKEN" "$1" --config.file="$DIR/prometheus.yml" \
    --storage.tsdb.path="$DIR/data" --web.listen-address="127.0.0.1:$WEB"
api() { curl -s "http://127.0.0.1:$WEB/api/v1/$1"; }

wait_for_output '"node":"interop","service":"orders"' api "query?query=orders_total==42"
"$QUIET_PERIOD" 5 "target updates" 0 \
    "curl -s 127.0.0.1:$WEB/metrics | sed -n 's/^prometheus_sd_received_updates_total{name=\"scrape\"} //p'" || exit 1
put "agent/service/maintenance/orders?enable=true"
wait_for_output '"__meta_consul_health":"maintenance"' api "targets?state=active"
put agent/service/deregister/orders
wait_for_output '"activeTargets":[]' api "targets?state=active"
put agent/service/deregister/untagged
echo "discovery by tag, metrics path from metadata, removal after deregistration"
