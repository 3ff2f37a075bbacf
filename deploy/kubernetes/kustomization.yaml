# Three registry servers. See docs/guides/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: registry

resources:
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml

# The generated name contains a hash of the file, so a configuration change triggers a rolling restart.
configMapGenerator:
  - name: registry-server
    files: [server.hcl]

# Replace OWNER with the GitHub account that publishes the release, in lowercase.
images:
  - name: registry-agent
    newName: ghcr.io/OWNER/registry-agent
    newTag: 0.9.0
