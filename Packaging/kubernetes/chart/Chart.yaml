apiVersion: v2
name: apus
description: A load balancer that is a cluster, serving Ingresses with the annotations of ingress-nginx
type: application
version: 1.0.0
kubeVersion: ">=1.26.0-0"
