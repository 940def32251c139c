#!/usr/bin/env bash
# Runs Apus as the controller for Ingresses: a real API server with etcd and the controller for EndpointSlices, two nodes as
# Packaging/kubernetes/ingress.yaml configures them and with its rights alone, and backends on further addresses. All of it has a
# network of its own. One line a check. Needs root.
#
#   Integration/check-kubernetes.sh [--scale]
#   --scale    measures a node with 5,000 Ingresses and 20,000 endpoints in place of the checks, and fails from 15 % of a
#              core or 200 MB on: 5 minutes on a quiet machine
#
#   APUS            the program to check; default: built from this repository
#   APUS_KEEP       set it to keep the folder with configurations and logs
#   APUS_INGRESSES  with --scale, another number of Ingresses
#   APUS_ONE_HOST   with --scale, 1 gives all Ingresses one host, and a path each
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source-path=SCRIPTDIR source=support/kubernetes/enter.sh
source "$APUS_ROOT/Integration/support/kubernetes/enter.sh"

enter_namespaces "$@"
# shellcheck source-path=SCRIPTDIR source=support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"

if [[ ${2:-} == --scale ]]; then CHECK=scale; else CHECK=check; fi
python3 "$SUPPORT/kubernetes/$CHECK.py" "$WORK" "$APUS" "$APUS_ROOT/Packaging"
