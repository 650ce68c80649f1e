# A Raft service whose replicas are migrated live. Each pod is one machine, with a storage host and
# an agent beside the node, so the inventory names the pods as machines and members: kv-0, kv-1, kv-2.
# It needs Kubernetes 1.29 or later, and the Secret "temporal" with the TEMPORAL_* variables.
# Each volume must already have its node's storage in /data/raft. For a new cluster, add
# "create": true to the replica in host.json, and remove it once the cluster has formed.
# The Secret "kv-keys" has "trusted-keys", and each pod's key under its name (docs/operate/security.md):
#   for pod in kv-0 kv-1 kv-2; do quorumshift key enroll $pod --out $pod; done
#   kubectl create secret generic kv-keys --from-file=kv-2/trusted-keys \
#     --from-file=kv-0=kv-0/signing.key --from-file=kv-1=kv-1/signing.key --from-file=kv-2=kv-2/signing.key
apiVersion: v1
kind: ConfigMap
metadata:
  name: kv-quorumshift
data:
  agent.json: |
    {
      "host": "POD",
      "stateDir": "/data/quorumshift",
      "roots": ["/data"],
      "signing": { "keyDir": "/keys" },
      "hooks": { "probe": "none" },
      "replicas": {
        "kv/POD": { "adapter": { "kind": "http", "url": "http://127.0.0.1:8080" } }
      }
    }
  host.json: |
    {
      "stateDir": "/data/quorumshift",
      "metrics": { "address": "0.0.0.0", "port": 9464 },
      "replicas": [{ "cluster": "kv", "member": "POD", "uri": "boltdb:///data/raft" }]
    }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kv
spec:
  serviceName: kv
  replicas: 3
  selector:
    matchLabels: { app: kv }
  template:
    metadata:
      labels: { app: kv }
    spec:
      # The agent and the storage host can then see which process has a file open.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: configure
          image: quorumshift:0.17.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command:
            - sh
            - -c
            - for f in agent host; do sed "s/POD/$HOSTNAME/g" /templates/$f.json > /run/quorumshift/$f.json; done
          volumeMounts:
            - { name: templates, mountPath: /templates }
            - { name: run, mountPath: /run/quorumshift }
        # A sidecar starts before the node, and stops after it.
        - name: storage-host
          image: quorumshift:0.17.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          restartPolicy: Always
          args: [host, --config, /run/quorumshift/host.json]
          ports: [{ name: host-metrics, containerPort: 9464 }]
          startupProbe:
            httpGet: { path: /metrics, port: 9464 }
            periodSeconds: 1
            failureThreshold: 600
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: run, mountPath: /run/quorumshift }
        # It waits for Temporal and has no readiness probe, so the service does not depend on it.
        - name: agent
          image: quorumshift:0.17.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          restartPolicy: Always
          args: [agent, --config, /run/quorumshift/agent.json, --wait, --listen, '0.0.0.0:9465']
          envFrom: [{ secretRef: { name: temporal } }]
          env: [{ name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          ports: [{ name: agent, containerPort: 9465 }]
          livenessProbe:
            httpGet: { path: /healthz, port: 9465 }
            initialDelaySeconds: 30
            timeoutSeconds: 10
          volumeMounts:
            # A pod mounts only its own key. Restart it after a change of the Secret.
            - { name: keys, mountPath: /keys/signing.key, subPathExpr: $(POD) }
            - { name: keys, mountPath: /keys/trusted-keys, subPath: trusted-keys }
            - { name: data, mountPath: /data }
            - { name: run, mountPath: /run/quorumshift }
      containers:
        - name: kv
          image: your-raft-service:1.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: run, mountPath: /run/quorumshift }
      volumes:
        - { name: templates, configMap: { name: kv-quorumshift } }
        - { name: run, emptyDir: {} }
        - { name: keys, secret: { secretName: kv-keys, defaultMode: 0440 } }
  volumeClaimTemplates:
    # The records are stored on the same volume as the storage, and stay with it.
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
