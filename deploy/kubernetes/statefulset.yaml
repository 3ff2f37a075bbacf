apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: registry-server
  labels:
    app.kubernetes.io/name: registry
spec:
  serviceName: registry-server
  replicas: 3
  # No server is ready without a quorum. The default policy, OrderedReady, would wait for the first pod forever.
  # Rolling updates still replace one pod at a time, but they do not wait for an unready pod with a lower number.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: registry
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: registry
        app.kubernetes.io/component: server
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The anti-affinity rule is only preferred, so that the example can run on a single node. In production, make it required.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: registry
                    app.kubernetes.io/component: server
      securityContext:
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: registry
          image: registry-agent
          # Without a management token, the first pod that calls the ACL bootstrap would get all permissions.
          command:
            - tini
            - --
            - sh
            - -c
            - |
              if ! grep -Eqs '^[^#]*initial_management"? *[=:] *"[^"]' /consul/config/*.hcl /consul/config/*.json; then
                echo 'The Secret registry-server has no management token. Add a file that sets acl.tokens.initial_management.' >&2
                exit 1
              fi
              exec docker-entrypoint.sh "$@"
            - sh
          args: [agent, -node=$(POD_NAME), -advertise=$(POD_IP)]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: server, containerPort: 8300}
            - {name: gossip-tcp, containerPort: 8301}
            - {name: gossip-udp, containerPort: 8301, protocol: UDP}
            - {name: http, containerPort: 8500}
            - {name: dns-tcp, containerPort: 8600}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
          # /v1/status/leader returns 200 with or without a leader, so the loss of the quorum never restarts a pod.
          startupProbe:
            httpGet: {path: /v1/status/leader, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /v1/status/leader, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Passes when this server knows the leader, is a voter and has caught up with the Raft log.
          readinessProbe:
            httpGet: {path: /v1/agent/ready, port: http}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 2
          # By default, the heap is limited to half of the memory limit.
          # There is no CPU limit, because throttling delays Raft heartbeats.
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /consul/data}
            - {name: config, mountPath: /consul/config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        # The agent reads every .hcl and .json file in the ConfigMap and in the Secret.
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: registry-server}
              - secret: {name: registry-server}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
