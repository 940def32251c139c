# The image of a release, in a registry that your Nodes can reach.
image: apus:latest
imagePullPolicy: IfNotPresent
imagePullSecrets: []
replicas: 3

# By default, 10 s more than config.drain.notice and config.drain.deadline together. Set it if those come from a variable or an include.
terminationGracePeriodSeconds: null

# The pods' metadata and scheduling. Without topologySpreadConstraints, pods are spread over Nodes and zones.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

# Additions to the Apus container, such as files that `config` refers to.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The IngressClass to serve. If ingress-nginx has already installed it, Helm cannot create it, so set create: false.
class:
  name: nginx
  create: true
  default: false

# Whether Apus writes the Service's address to the status of Ingresses. Set to false while ingress-nginx still updates the status.
status: true

service:
  type: LoadBalancer
  annotations: {}
  ports: {http: 80, https: 443}
  nodePorts: {}
  labels: {}
  # Local preserves client addresses.
  externalTrafficPolicy: Local
  externalIPs: []
  loadBalancerClass: ""
  loadBalancerIP: ""
  loadBalancerSourceRanges: []
  # By default, the Service has the cluster's primary IP family.
  ipFamilyPolicy: ""
  ipFamilies: []

# Whether Apus serves Gateways whose GatewayClass has the controller apus/gateway. This can stay enabled without Gateway API.
# Each Gateway gets a Service like the one above, with these annotations or, if they are empty, with service.annotations.
gateways:
  enabled: true
  annotations: {}

# With a volume per pod, operator overrides and ACME certificates survive a restart of all pods.
# Without volumes, they last only while at least one pod is running.
# Buffered uploads above 16 MiB use the volume too; one client may fill half of it.
storage:
  enabled: true
  size: 1Gi
  class: ""

# Keys of ingress-nginx's ConfigMap, such as proxy-body-size.
nginx: {}

# Keys of apus.yaml, which replace those that the chart writes, such as kubernetes: {exclusive_hosts: false}.
config: {}

resources:
  requests: {cpu: 100m, memory: 96Mi}
  limits: {memory: 1Gi}
