# yaml-language-server: $schema=registry-haproxy.schema.json
# Example configuration of registry-haproxy. All keys are described in docs/reference/haproxy-configuration.md.
#   Validate it:  registry-haproxy check -config registry-haproxy.yaml
#   Run it:       registry-haproxy run -config registry-haproxy.yaml   (add -exec to also start and stop HAProxy)

# The registry agents to query. They are tried in order, so list the local agent first.
agents: [http://127.0.0.1:8500]
# If you set an ACL token, make this file readable only by root (chmod 600).
# token: 6f1b5d5e-...
# wait: 30s                # maximum duration of a blocking query
# listen: 127.0.0.1:9199   # serves Prometheus metrics at /metrics

# Stores the last known instances, so that registry-haproxy can start while the registry is unreachable.
data_dir: /var/lib/registry-haproxy

# The generated configuration file, HAProxy's runtime API socket and its master CLI socket. The defaults match Debian's HAProxy package.
haproxy:
  # config: /etc/haproxy/haproxy.cfg
  # socket: /run/haproxy/admin.sock
  # master_socket: /run/haproxy-master.sock
  # binary: haproxy
  # max_connections: 4096
  # timeout: {connect: 2s, client: 50s, server: 50s}
  # stats_page: http://lb1:8404/stats   # HAProxy's statistics page, linked from the web UI
  # trusted_proxies: [10.0.0.0/8]   # proxies whose Forwarded, X-Real-IP and X-Forwarded-* headers are kept
  # template: haproxy/haproxy.tmpl   # generates haproxy.cfg from your own file; see docs/guides/haproxy-existing.md
  # files: [haproxy/haproxy.cfg, haproxy/conf.d]   # everything that HAProxy loads with -f, if it loads more than one file
  # Lines that are added verbatim to these sections. They override generated lines such as maxconn.
  global:
    - log /dev/log local0
    - user haproxy
    - group haproxy
  # defaults: ["timeout tunnel 1h"]

# Shared frontends route requests to services by host and path. Changing a route does not reload HAProxy.
# frontends:
#   public:
#     bind: ":80"
#     tls: {certificate: /etc/haproxy/public.pem, client_ca: clients.pem}
#     redirect_https: false       # true redirects to HTTPS; use it on a frontend without tls
#     default: web-frontend       # receives requests that match no route; if unset, they get 404
#     frontend: ["monitor-uri /alive"]

# Creates a backend and a route for every service that has the tag, including services that are registered later.
# publish:
#   - {tag: public, frontend: public, host: "{name}.apps.example.org"}
#   - {tag: api, frontend: public, path: "/api/{name}"}

# Each key names an HAProxy backend. Use bind or route to send traffic to it; all other settings are optional.
services:
  web-frontend:
    bind: 127.0.0.1:9000
    # service: web-frontend       # the service's name in the registry; defaults to the key
    # tags: [rails]               # selects instances that have all of these tags
    # meta: {version: "2"}        # selects instances by service metadata
    # node_meta: {rack: r1}       # selects instances by node metadata
    # filter: '"canary" not in Service.Tags'   # selects instances with a filter expression
    # datacenter: dc2             # defaults to the agent's datacenter
    # backup: dc3                 # a datacenter or another service that is used while no instance is up
    # port: 8080                  # overrides the registered port
    # port_from_meta: http_port   # the service metadata key that contains the port
    # hostnames: false            # true allows instances whose address is a host name
    # resolve_interval: 5s        # how often host names are resolved
    # route: {frontend: public, hosts: [www.example.org, "*.example.org"], paths: [/shop]}
    # tls: {certificate: /etc/haproxy/web.pem}
    # server_tls: {ca: "@system-ca", name: web.internal, verify: required}
    # mode: http                  # or tcp
    # balance: roundrobin         # or leastconn, random, source, ...
    # slots: 8                    # number of preallocated servers; exceeding it causes one reload
    # health: passing             # "warning" also sends traffic to instances that have a warning check
    # weights: registration       # "equal" ignores the registered weights
    # split: [{tags: [canary], percent: 5}]   # fixed percentages of the traffic for subsets of the instances
    # single_writer: false        # true sends all traffic to one instance, the same one in every HAProxy
    # drain: 30s                  # how long connections to a removed instance may stay open
    # By default, the last healthy instances stay in use unless one of their own checks is critical.
    # on_empty: drop              # when no instance is healthy: keep the last ones, drop them, or {after: 30s}
    # Without a path, HAProxy only checks that it can connect, and a frozen process passes that check.
    # check: {path: /health, expect: 200-399, interval: 500ms, fast_interval: 100ms, timeout: 2s, fall: 5, rise: 2}
    # server_options: maxconn 100
    # frontend: ["monitor-uri /alive"]
    # backend: ["http-reuse safe"]
    # allow_ambiguous_paths: false   # true accepts spellings such as //admin that escape a rule in frontend or backend
