agents: [http://lb:8500]

services:
  web:
    bind: ":8080"
    hostnames: true
    check: {path: /}
    # The container's health check uses /ready, so that its failures do not count as failed requests to the service.
    frontend:
      - monitor-uri /ready
      - monitor fail if { nbsrv(web) eq 0 }
