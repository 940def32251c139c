# Chart values for k3s. Start k3s with --disable=traefik, so that its ServiceLB assigns ports 80 and 443 to Apus.
replicas: 2
class:
  default: true
storage:
  class: local-path
