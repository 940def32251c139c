# Apus as the controller for Ingresses of the class nginx and for Gateways; see docs/kubernetes.md and docs/gateway-api.md.
# Packaging/render-ingress.sh writes this file.
---
apiVersion: v1
kind: Namespace
metadata:
  name: apus
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
---
# The first pod puts the cluster's key here.
apiVersion: v1
kind: Secret
metadata:
  name: apus-key
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
data:
  apus.yaml: |
    admin:
      address: unix:/run/apus/admin.sock
    cluster:
      address: '[::]:7946'
      join:
      - apus-members:7946
      key_file: /run/apus/cluster.key
    health:
      address: '[::]:9902'
    include: /run/apus/pod.yaml
    kubernetes:
      class: nginx
      config_map: apus/apus-nginx
      gateways:
        service: apus/apus
      listener:
      - http
      - https
      publish_service: apus/apus
    listeners:
      http:
        address: '[::]:8080'
      https:
        address: '[::]:8443'
        tls: {}
    log:
      access: stdout
    metrics:
      address: '[::]:9903'
---
# Keys of ingress-nginx's ConfigMap; nodes apply changes at once.
apiVersion: v1
kind: ConfigMap
metadata:
  name: apus-nginx
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
rules:
  - {apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services, secrets], verbs: [list, watch]}
  - {apiGroups: [""], resources: [namespaces], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [patch]}
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses, gateways, httproutes, grpcroutes, referencegrants]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses/status, gateways/status, httproutes/status, grpcroutes/status]
    verbs: [patch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [tlsroutes, tcproutes, udproutes, backendtlspolicies, listenersets]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [tlsroutes/status, tcproutes/status, udproutes/status, backendtlspolicies/status, listenersets/status]
    verbs: [patch]
  # Gateways and BackendTLSPolicies reference CA certificates in ConfigMaps.
  - {apiGroups: [""], resources: [configmaps], verbs: [list, watch]}
  # The GatewayClass status reports whether Apus supports the version of the CRDs.
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  # A pod reads its zone from its Node.
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: apus}
subjects: [{kind: ServiceAccount, name: apus, namespace: apus}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [apus-nginx], verbs: [list, watch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [apus-key], verbs: [get, patch]}
  # Apus creates a Service for each Gateway in this namespace.
  - {apiGroups: [""], resources: [services], verbs: [create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: apus}
subjects: [{kind: ServiceAccount, name: apus, namespace: apus}]
---
apiVersion: v1
kind: Service
metadata:
  name: apus
  namespace: apus
  labels:
    app.kubernetes.io/instance: apus
    app.kubernetes.io/name: apus
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: https, port: 443, targetPort: https}
---
# Nodes discover one another through this Service. It includes unready pods, because a node must find the others to become ready.
apiVersion: v1
kind: Service
metadata:
  name: apus-members
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
  ports:
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: gossip-tcp, port: 7946, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: apus
  namespace: apus
  labels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
spec:
  replicas: 3
  serviceName: apus-members
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: apus
        app.kubernetes.io/name: apus
      annotations:
        prometheus.io/port: "9903"
        prometheus.io/scrape: "true"
        # A change to apus.yaml triggers a rolling update.
        checksum/configuration: e666f7261e354a7a9281f39d4956b4c726df767c4564f226eb41ae26ba70c8e6
    spec:
      serviceAccountName: apus
      # Longer than drain.notice and drain.deadline together.
      terminationGracePeriodSeconds: 55
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        # Otherwise every start would make the private keys group-readable.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: apus, app.kubernetes.io/instance: apus}
      initContainers:
        - name: prepare
          image: apus:latest
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [prepare-pod, --secret=apus-key, --node=$(NODE_NAME), /run/apus]
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: run, mountPath: /run/apus}
      containers:
        - name: apus
          image: apus:latest
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [run]
          ports:
            - {name: http, containerPort: 8080}
            - {name: https, containerPort: 8443}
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
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 96Mi
          volumeMounts:
            - {name: configuration, mountPath: /etc/apus, readOnly: true}
            - {name: run, mountPath: /run/apus}
            - {name: state, mountPath: /var/lib/apus}
      volumes:
        - {name: configuration, configMap: {name: apus}}
        - {name: run, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: nginx
  labels: {apus/dedicated: "true"}
spec:
  controller: k8s.io/ingress-nginx
