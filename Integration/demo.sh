#!/usr/bin/env bash
# Installs missing dependencies, builds Apus and runs `apus demo` with the given options.
#
#   Integration/demo.sh [--seconds S]    stops after S seconds and prints a summary
#
#   APUS    the program to run; default: a debug build, which the tests reuse
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

if [[ -z ${APUS:-} ]]; then
    prepare_debug_build
    log "building apus; SwiftPM counts the steps below"
    swift build "${DEBUG_FLAGS[@]}" --product apus >&2 || die "the build failed"
    APUS=$DEBUG_PRODUCTS/apus
    log "this is a debug build: it compiles faster than the package and needs more CPU time per request"
fi
log "starting three nodes, four backends and traffic"
exec "$APUS" demo "$@"
