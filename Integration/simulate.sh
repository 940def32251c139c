#!/usr/bin/env bash
# Runs the simulations and randomized tests with all their seeds, of which Integration/test.sh runs a few. The slowest modules get an
# optimized build. With options, which are passed to `swift test`, only those modules are tested.
#
#   APUS_SIMULATION_SEEDS    runs this many seeds instead of the usual number
#   APUS_SIMULATION_FIRST    the first of those seeds; default 1
#   APUS_SIMULATION_SEED     runs only this seed, to reproduce a failure
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$APUS_ROOT"

OPTIMIZED=Balancing,Certificates,Gossip,Simulation

APUS_SIMULATE=1 APUS_ONLY=$OPTIMIZED Integration/test.sh "$@"
if (($# > 0)); then exit; fi

log "running the shortened tests of the other modules"
prepare_debug_build
require_packages "${APUS_TEST_PACKAGES[@]}"
swift build "${DEBUG_FLAGS[@]}" --build-tests
# A test's ID ends with the name of its file.
files=$(grep --recursive --files-with-matches --extended-regexp 'checkProperty\(|Simulations\.|[( ]\.long\b' Tests |
    sed 's|.*/||' | paste --serial --delimiters='|')
APUS_SIMULATE=1 "$DEBUG_PRODUCTS/apusPackageTests.xctest" --testing-library swift-testing --filter "/($files):" \
    --skip "^(${OPTIMIZED//,/|})(Tests)?\\." --experimental-maximum-parallelization-width 32
