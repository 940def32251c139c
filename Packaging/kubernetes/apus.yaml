# Three Apus nodes in Kubernetes. They discover one another through a headless Service, and receive traffic while they are ready.
#
#   kubectl create secret generic apus-cluster --from-literal=cluster.key="$(apus keygen)"
#   kubectl apply --filename apus.yaml
#   kubectl exec deploy/apus -- apus members
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: apus
  labels: {app.kubernetes.io/name: apus}
data:
  apus.yaml: |
    cluster:
      address: 0.0.0.0:7946
      join: ["apus-members:7946"]
      key_file: /etc/apus/cluster/cluster.key
    listeners:
      web: {address: "0.0.0.0:8080", pool: web}
    pools:
      web:
        algorithm: least_connections
        health_check: {path: /, interval: 2s}
        # Your headless Service (clusterIP: None), which resolves to all of its ready pods.
        backends: ["web:8080"]
    health: {address: "0.0.0.0:9902"}
    admin: {address: "unix:/run/apus/admin.sock"}
    metrics: {address: "0.0.0.0:9903"}
    log: {access: stdout}
---
# Nodes discover one another through this Service. It includes unready pods, because a node must find the others to become ready.
apiVersion: v1
kind: Service
metadata:
  name: apus-members
  labels: {app.kubernetes.io/name: apus}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: apus}
  ports:
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: gossip-tcp, port: 7946, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: apus
  labels: {app.kubernetes.io/name: apus}
spec:
  type: LoadBalancer
  # Preserves client addresses.
  externalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: apus}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: apus
  labels: {app.kubernetes.io/name: apus}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: apus}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: apus}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9903"}
    spec:
      # Longer than drain.notice and drain.deadline together.
      terminationGracePeriodSeconds: 55
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: apus}
      containers:
        - name: apus
          image: apus:latest
          # The default for the tag latest is Always, which ignores a locally loaded image.
          imagePullPolicy: IfNotPresent
          ports:
            - {name: http, containerPort: 8080}
            - {name: health, containerPort: 9902}
            - {name: metrics, containerPort: 9903}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: gossip-tcp, containerPort: 7946, protocol: TCP}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
          resources:
            requests: {cpu: 250m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            # The kubelet updates a mounted directory, but never a single file.
            - {name: configuration, mountPath: /etc/apus, readOnly: true}
            - {name: run, mountPath: /run/apus}
            - {name: state, mountPath: /var/lib/apus}
      volumes:
        - name: configuration
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: apus}
              - secret: {name: apus-cluster, items: [{key: cluster.key, path: cluster/cluster.key}]}
        - {name: run, emptyDir: {}}
        - {name: state, emptyDir: {}}
