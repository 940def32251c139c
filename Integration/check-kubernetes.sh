#!/usr/bin/env bash
# Runs Apus as the controller for Ingresses: a real API server with etcd and the controller for EndpointSlices, two nodes as
# Packaging/kubernetes/ingress.yaml configures them and with its rights alone, and backends on further addresses. All of it has a
# network of its own. One line a check. Needs root.
#
#   Integration/check-kubernetes.sh [--scale]
#   --scale    measures a node with 5,000 Ingresses and 20,000 endpoints in place of the checks, and fails from 15 % of a
#              core or 200 MB on: 5 minutes on a quiet machine
#
#   APUS       the program to check; default: built from this repository
#   APUS_KEEP  set it to keep the folder with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

TOOLS=${APUS_KUBERNETES:-$APUS_ROOT/.build-kubernetes}
if [[ ${1:-} != --inside ]]; then
    require_packages iproute2 openssl python3 util-linux
    require_program "$TOOLS" kube-apiserver kubernetes-server=1.34 kubernetes-client=1.34 etcd=3.4 kubernetes-helm=4
    build_apus
    export APUS
    # When the first process of these namespaces ends, the kernel ends all others.
    exec unshare --net --pid --fork --mount-proc --kill-child "$BASH" "${BASH_SOURCE[0]}" --inside "$@"
fi
# shellcheck source-path=SCRIPTDIR source=support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"

PATH=$TOOLS/bin:$PATH
if [[ ${2:-} == --scale ]]; then CHECK=scale; else CHECK=check; fi
python3 "$SUPPORT/kubernetes/$CHECK.py" "$WORK" "$APUS" "$APUS_ROOT/Packaging"
