# The client agent that runs next to HAProxy.
agents: [http://127.0.0.1:8500]

services:
  web:
    bind: ":8080"
    check: {path: /}
