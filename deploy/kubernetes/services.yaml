# Gives each server a stable DNS name. The names must resolve before the pods are ready, because a server becomes ready
# only after the servers have found each other and elected a leader.
apiVersion: v1
kind: Service
metadata:
  name: registry-server
  labels:
    app.kubernetes.io/name: registry
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: registry
    app.kubernetes.io/component: server
  ports:
    - {name: server, port: 8300, targetPort: server}
    - {name: gossip-tcp, port: 8301, targetPort: gossip-tcp}
    - {name: gossip-udp, port: 8301, targetPort: gossip-udp, protocol: UDP}
---
# The HTTP API of the servers that are ready. Without a quorum, this Service has no endpoints.
apiVersion: v1
kind: Service
metadata:
  name: registry
  labels:
    app.kubernetes.io/name: registry
spec:
  selector:
    app.kubernetes.io/name: registry
    app.kubernetes.io/component: server
  ports:
    - {name: http, port: 8500, targetPort: http}
---
# DNS, stale reads and the web UI. They work without a quorum, so this Service includes the servers that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: registry-any
  labels:
    app.kubernetes.io/name: registry
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: registry
    app.kubernetes.io/component: server
  ports:
    - {name: http, port: 8500, targetPort: http}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
