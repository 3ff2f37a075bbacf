# shellcheck shell=bash
# Tests vmagent's consul_sd_configs: a registered service becomes a scrape target and is removed when it is deregistered.
#   vmagent.sh PATH_OF_VMAGENT SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$2/vmagent
mkdir -p "$DIR"
read -r WEB TARGET <<<"$(free_ports 2)"
cat >"$DIR/scrape.yml" <<C
scrape_configs:
  - job_name: registry
    scrape_interval: 1s
    consul_sd_configs:
      - server: "$CONSUL_HTTP_ADDR"
        token: "$CLIENT_TOKEN"
        services: [scraped]
    relabel_configs:
      - source_labels: [__meta_consul_tags]
        target_label: tags
      - source_labels: [__meta_consul_service_metadata_kind]
        target_label: kind
C
start "$DIR/log" "$1" -promscrape.config="$DIR/scrape.yml" -httpListenAddr=127.0.0.1:"$WEB" -remoteWrite.url=http://127.0.0.1:1/ \
    -remoteWrite.tmpDataPath="$DIR" -promscrape.consulSDCheckInterval=1s
put agent/service/register \
    "{\"Name\":\"scraped\",\"Port\":$TARGET,\"Address\":\"127.0.0.1\",\"Tags\":[\"x\"],\"Meta\":{\"kind\":\"web\"}}"

targets() { curl -s "http://127.0.0.1:$WEB/api/v1/targets"; }
wait_for_output "127.0.0.1:$TARGET" targets
wait_for_output '"tags":",x,"' targets
wait_for_output '"kind":"web"' targets
"$QUIET_PERIOD" 40 "target updates" 0 "grep -c 'added targets' '$DIR/log'" || exit 1
put agent/service/deregister/scraped
wait_for_output '"activeTargets":[]' targets
echo "target discovery with labels, removal after deregistration"
