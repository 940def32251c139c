#!/usr/bin/env bash
# Plays the conformance tests of Gateway API against two nodes and a real API server, as Integration/check-kubernetes.sh sets them
# up: it applies each test's manifests, sends its requests to both nodes, and compares answers and statuses. One line a test.
# Needs root.
#
#   Integration/check-gateways.sh [TEST...]
#   TEST    a name such as HTTPRouteWeight; core, those of the profile GATEWAY-HTTP; extended, those for GRPCRoute and further
#           features; own, those of Apus, which need no checkout. Default: all
#
#   APUS_GATEWAY_API   a checkout of https://github.com/kubernetes-sigs/gateway-api at v1.6.1, for its CRDs and manifests
#   APUS               the program to check; default: built from this repository
#   APUS_KEEP          set it to keep the folder with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source-path=SCRIPTDIR source=support/kubernetes/enter.sh
source "$APUS_ROOT/Integration/support/kubernetes/enter.sh"

if [[ -n ${APUS_GATEWAY_API:-} && ! -d $APUS_GATEWAY_API/conformance/tests ]]; then
    die "APUS_GATEWAY_API is no checkout of Gateway API: $APUS_GATEWAY_API"
fi
require_packages curl python3-grpcio python3-h2 python3-yaml
enter_namespaces "$@"
# shellcheck source-path=SCRIPTDIR source=support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"

# Debian's modules are for Debian's Python.
/usr/bin/python3 "$SUPPORT/kubernetes/gateways.py" "$WORK" "$APUS" "$APUS_ROOT/Packaging" "${APUS_GATEWAY_API:-}" "${@:2}"
