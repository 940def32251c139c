#!/usr/bin/env bash
# Checks that plain, TLS and HTTP/2 backend connections pass between 16 threads without losing or mixing data.
#
#   Integration/checks/handover/check.sh [--tsan]    --tsan builds and uses a program with ThreadSanitizer
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

require_packages openssl python3
if [[ ${1:-} == --tsan ]]; then
    export APUS_TSAN=1
    APUS_BUILD_DIRECTORY=${APUS_BUILD_DIRECTORY:-$APUS_ROOT/.build-tsan} prepare_debug_build
    swift build "${DEBUG_FLAGS[@]}" --product apus
    APUS=$DEBUG_PRODUCTS/apus
fi
build_apus
exec python3 -B "$APUS_ROOT/Integration/checks/handover/handover.py" "$APUS"
