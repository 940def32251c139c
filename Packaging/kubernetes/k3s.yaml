# Values of the chart for k3s that was started with --disable=traefik: its ServiceLB then gives ports 80 and 443 to Apus.
replicas: 2
class:
  default: true
storage:
  class: local-path
