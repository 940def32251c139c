#!/usr/bin/env bash
# Prints Packaging/kubernetes/ingress.yaml, which is the chart with its default values, for users without Helm.
# Options are passed on to `helm template`.
set -euo pipefail

cat <<'YAML'
# Apus as the controller for Ingresses of the class nginx and for Gateways; see docs/kubernetes.md and docs/gateway-api.md.
# Packaging/render-ingress.sh writes this file.
---
apiVersion: v1
kind: Namespace
metadata:
  name: apus
  labels: {pod-security.kubernetes.io/enforce: restricted}
YAML
helm template apus "$(dirname "${BASH_SOURCE[0]}")/kubernetes/chart" --namespace apus "$@" | sed '/^# Source: /d; /^$/d'
