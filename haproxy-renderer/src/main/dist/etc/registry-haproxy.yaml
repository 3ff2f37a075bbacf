# yaml-language-server: $schema=registry-haproxy.schema.json
# Example input of HAProxy's companion. Try it:   registry-haproxy check -config registry-haproxy.yaml
# Run it:   registry-haproxy run -config registry-haproxy.yaml   (-exec: start and stop HAProxy too)

# The agents to ask, best the one on this machine first; the next is asked when one fails.
agents: [http://127.0.0.1:8500]
# If you set a token, make this file readable only by root (chmod 600).
# token: 6f1b5d5e-...
# wait: 30s                # the longest hold of a blocking query
# listen: 127.0.0.1:9199   # /metrics for Prometheus

# The last good answers, so that a start without the registry goes on where the last one ended.
data_dir: /var/lib/registry-haproxy

# Where HAProxy is: the file that is written, its runtime socket and its master's (Debian's unit: this one).
haproxy:
  config: /etc/haproxy/haproxy.cfg
  socket: /run/haproxy/admin.sock
  master_socket: /run/haproxy-master.sock
  # binary: haproxy
  # max_connections: 4096
  # timeout: {connect: 2s, client: 50s, server: 50s}
  # stats_page: http://lb1:8404/stats   # HAProxy's own page, for a link
  # template: haproxy/haproxy.tmpl   # your own haproxy.cfg with a line for the servers of each service, see docs/haproxy.md
  # files: [haproxy/haproxy.cfg, haproxy/conf.d]   # all that HAProxy is started with (-f), if that is not config alone
  # Lines added to the sections as they are. They win over the companion's own, such as maxconn.
  global:
    - log /dev/log local0
    - user haproxy
    - group haproxy
  defaults:
    - log global
    - option httplog
    - option dontlognull

# Entrances that services share by host and path; a route that changes is no reload.
# frontends:
#   public:
#     bind: ":80"
#     tls: {certificate: /etc/haproxy/public.pem, client_ca: clients.pem}
#     default: web-frontend       # takes what no route matches; else 404
#     frontend: ["option forwardfor"]

# Each service with the tag, also one of tomorrow, gets a backend and a route.
# publish:
#   - {tag: public, frontend: public, host: "{name}.apps.example.org"}

# Each key names a frontend and its backend; only a bind or a route is required.
services:
  web-frontend:
    bind: 127.0.0.1:9000
    # service: web-frontend       # its name in the registry, if it is not the key
    # tags: [rails]               # only instances with all of these
    # node_meta: {rack: r1}       # only on nodes with this; meta: only instances with this
    # filter: '"canary" not in Service.Tags'   # an expression of the registry
    # datacenter: dc2             # asked in place of the agent's own
    # backup: dc3                 # a datacenter, or a service of this file, that serves while no own instance is alive
    # port: 8080                  # in place of the registered one
    # port_from_meta: http_port   # the Meta key that contains the port
    # hostnames: false            # true: resolve addresses that are host names
    # resolve_interval: 5s        # how often host names are resolved
    # route: {frontend: public, hosts: [www.example.org, "*.example.org"], paths: [/shop]}
    # tls: {certificate: /etc/haproxy/web.pem}
    # server_tls: {ca: "@system-ca", name: web.internal, verify: required}
    # mode: http                  # or tcp
    # balance: roundrobin         # or leastconn, random, ...
    # servers: slots              # dynamic: added and deleted at run time, nothing prepared
    # slots: 8                    # servers prepared; more instances than that cost one reload
    # health: passing             # warning: instances with a warning check take traffic too
    # weights: registration       # equal: all the same
    # split: [{tags: [canary], percent: 5}]   # fixed percentages for subsets of the instances
    # single_writer: false        # true: all traffic goes to one instance, the same in every HAProxy
    # drain: 30s                  # how long connections to an instance that leaves may last
    # on_empty: keep              # all critical: keep the last ones, drop them, or {after: 30s}
    # Without a path, HAProxy only checks that it can connect, which a frozen process passes.
    # check: {path: /health, expect: 200-399, interval: 500ms, fast_interval: 100ms, timeout: 2s, fall: 5, rise: 2}
    # server_options: maxconn 100
    # frontend: ["option forwardfor"]
    # backend: ["http-reuse safe"]
