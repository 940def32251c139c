# Values of the chart for a cluster without load balancers and volumes: every Node with a pod serves two high ports.
# With MetalLB or the like, leave the service out.
service:
  type: NodePort
  nodePorts: {http: 30080, https: 30443}
storage:
  enabled: false
