#!/usr/bin/env bash
# Tries what the manual states as limits: runs a node with each row of its table of limits at a tenth of the limit and at the limit,
# then with 10,000 checked backends and with a map of 1,000 expressions, which have no limit of their own, and with
# thousands of TLS clients that come and go. Prints what a node needs.
# Fails where that grows more than twice as fast as the number, a request has no answer, a living backend is found down, or a
# command takes long.
#
#   Integration/check-scale.sh [--short] [ROW...]
#   --short   tries eight rows, for a shorter time and without HAProxy: 1 minute
#   ROW       a row of the table, such as "backends of a pool"; default: all
#
#   APUS      the program to check; default: built from this repository
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

require_packages "${APUS_PEER_PACKAGES[@]}"
build_apus
# shellcheck source-path=SCRIPTDIR source=support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# All addresses of 127.0.0.0/8 are this host's: each backend has one of its own.
# shellcheck disable=SC2034 # used by servers.sh
BACKEND_HOSTS=(0.0.0.0)
ulimit -Sn "$(ulimit -Hn)"

OPTIONS=()
if [[ ${1:-} != --short ]]; then OPTIONS=(--haproxy "$(free_port)"); fi
start_backend backend
mkdir "$WORK/trials"
python3 "$SUPPORT/scale.py" "${OPTIONS[@]}" "$WORK/trials" "$PORT" "$APUS" "$APUS_ROOT/Packaging/man/apus.yaml.5" "$@"
