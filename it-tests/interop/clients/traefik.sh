# shellcheck shell=bash
# Runs the examples of docs/guides/traefik.md.
#   traefik.sh TRAEFIK SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$2/traefik
mkdir -p "$DIR/www"
echo hello >"$DIR/www/index.html"
read -r WEB SHOP <<<"$(free_ports 2)"
documented traefik traefik.yml ":80=127.0.0.1:$WEB" >"$DIR/traefik.yml" || exit 1
# Traefik logs its reloads only at this level.
echo "log: {level: DEBUG}" >>"$DIR/traefik.yml"
start "$DIR/log" env CONSUL_HTTP_TOKEN="$CLIENT_TOKEN" "$1" --configfile="$DIR/traefik.yml"
serve_files "$SHOP"
page() { run_documented traefik curl ":80=:$WEB"; }

register_documented traefik shop.hcl "8080=$SHOP"
wait_for_output hello page
"$QUIET_PERIOD" 250 reloads 0 "grep -c 'Creating load-balancer' '$DIR/log'" || exit 1
put "agent/service/maintenance/shop?enable=true"
wait_for_output "404 page not found" page
put "agent/service/maintenance/shop?enable=false"
wait_for_output hello page
kill "${STARTED[1]}"
wait_for_output "404 page not found" page
put agent/service/deregister/shop
echo "routing by tags, removal in maintenance and after a failed check"
