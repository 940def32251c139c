#!/usr/bin/env bash
# Checks which connections a node closes, and when, if it drains, stops or loses an address. Needs root.
#
#   APUS       the program to check; default: built from this repository
#   APUS_KEEP  set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
require_packages iproute2 python3 util-linux
build_apus
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"

for name in addresses shutdown restart; do
    run_checks "$name" unshare --net python3 -B "$(dirname "${BASH_SOURCE[0]}")/scenarios.py" "$APUS" "$WORK" "$name"
done
summarize
