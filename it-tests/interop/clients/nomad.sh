# shellcheck shell=bash
# Nomad runs a job and registers its service. Traefik routes to the service through its catalog and KV providers.
#   nomad.sh NOMAD TRAEFIK SCRATCH
set -u
. "$(dirname "$0")/common.sh"
NOMAD=$1
DIR=$3/nomad
mkdir -p "$DIR"
read -r HTTP RPC SERF WEB <<<"$(free_ports 4)"
cat >"$DIR/agent.hcl" <<C
bind_addr = "127.0.0.1"
data_dir = "$DIR/data"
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
  # The templates repeat their queries several times during the quiet period.
  template { block_query_wait = "2s" }
}
plugin "raw_exec" {
  config { enabled = true }
}
consul {
  address = "$CONSUL_HTTP_ADDR"
  token   = "$CLIENT_TOKEN"
}
C
cat >"$DIR/job.hcl" <<'C'
variable "template" {}
job "greeter" {
  group "greeter" {
    network {
      port "http" {}
    }
    service {
      name = "nomad-greeter"
      port = "http"
      tags = ["traefik.enable=true", "traefik.http.routers.greeter.rule=Host(`greeter.test`)"]
      check {
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "1s"
      }
    }
    task "greeter" {
      driver = "raw_exec"
      config {
        command = "/usr/bin/python3"
        args    = ["-m", "http.server", "--bind", "127.0.0.1", "--directory", "local", "${NOMAD_PORT_http}"]
      }
      template {
        data        = "{{ key \"nomad/greeting\" }}"
        destination = "local/index.html"
        change_mode = "noop"
      }
      template {
        data        = var.template
        destination = "local/instances.txt"
        change_mode = "noop"
      }
      resources {
        cpu    = 10
        memory = 50
      }
    }
  }
}
C
start "$DIR/traefik.log" env CONSUL_HTTP_TOKEN="$CLIENT_TOKEN" "$2" --entrypoints.web.address="127.0.0.1:$WEB" \
    --providers.consulcatalog --providers.consulcatalog.exposedbydefault=false --providers.consulcatalog.watch \
    --providers.consulcatalog.endpoint.address="$CONSUL_HTTP_ADDR" --providers.consulcatalog.endpoint.token="$CLIENT_TOKEN" \
    --providers.consul.endpoints="$CONSUL_HTTP_ADDR" --providers.consul.token="$CLIENT_TOKEN"
start "$DIR/nomad.log" "$NOMAD" agent -config "$DIR/agent.hcl"
export NOMAD_ADDR=http://127.0.0.1:$HTTP
page() { curl -s -H "Host: $1.test" "http://127.0.0.1:$WEB/${2-}"; }

wait_for_output ready "$NOMAD" node status
put kv/nomad/greeting hello
TEMPLATE=$(documented consul-template upstream) || exit 1
"$NOMAD" job run -var "template=$TEMPLATE" "$DIR/job.hcl" || exit 1
wait_for_output hello page greeter
put kv/nomad/greeting goodbye
wait_for_output goodbye page greeter
# Nomad renders templates with consul-template, which it embeds as a library.
put agent/service/register '{"Name": "web", "Address": "10.0.0.1", "Port": 80}'
wait_for_output $'upstream web {\n  server 10.0.0.1:80 max_conns=100;\n}' page greeter instances.txt
put kv/web/max_conns 50
wait_for_output "server 10.0.0.1:80 max_conns=50;" page greeter instances.txt
PORT=$(get "health/service/nomad-greeter?passing" | sed 's/.*"Port":\([0-9]*\),.*/\1/')
put kv/traefik/http/routers/keys/rule 'Host(`keys.test`)'
put kv/traefik/http/routers/keys/service keys
put kv/traefik/http/services/keys/loadbalancer/servers/0/url "http://127.0.0.1:$PORT"
wait_for_output goodbye page keys
# The first limit includes Traefik's requests.
"$QUIET_PERIOD" 300 \
    renderings 0 "grep -c '(runner) rendered' '$DIR/nomad.log'" \
    registrations 0 'grep -cE "/agent/(service|check)/register" "$REQUEST_LOG"' \
    "template queries" 60 'grep -cE "/kv/(nomad|web)/|/health/service/web.*index=" "$REQUEST_LOG"' \
    "Traefik KV queries" 5 'grep -c /kv/traefik "$REQUEST_LOG"' || exit 1
put "agent/service/maintenance/web?enable=true"
wait_for_output $'upstream web {\n  server 127.0.0.1:65535 down;\n}' page greeter instances.txt
put agent/service/deregister/web
"$NOMAD" job stop -purge greeter || exit 1
wait_for_output "404 page not found" page greeter
wait_for_output "[]" get catalog/service/nomad-greeter
# When it runs as root, Nomad mounts directories for the job. Garbage collection unmounts them.
"$NOMAD" system gc
wait_for_output empty find "$DIR/data/alloc" -maxdepth 0 -empty -printf empty
echo "job registration, key and service templates and their updates, routing by Traefik, deregistration on stop"
