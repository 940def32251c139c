# Chart values for a cluster without load balancers or persistent volumes. Every Node that runs an Apus pod serves two NodePorts.
# With MetalLB or similar, omit the `service` section.
service:
  type: NodePort
  nodePorts: {http: 30080, https: 30443}
storage:
  enabled: false
