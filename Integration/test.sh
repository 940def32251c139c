#!/usr/bin/env bash
# Runs the test suite: installs what is missing, the real peers that tests talk to included, and passes its options on
# to `swift test`.
#
#   APUS_ONLY      names modules, such as Gossip,Health: builds and tests them alone
#   APUS_LONG_SECONDS
#                  runs the trials alone, the tests that try something on inputs at random, each for so long and with new inputs
#   APUS_SEED      the one seed that trials try, such as one that a long run has found to fail
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

if [[ -z ${APUS_ONLY:-} ]]; then require_packages "${APUS_PEER_PACKAGES[@]}"; fi
prepare_debug_build
if [[ -n ${APUS_LONG_SECONDS:-} ]]; then
    if (($# == 0)); then set -- --filter '[Tt]rials|[Ff]uzz'; fi
    set -- "$@" --experimental-maximum-parallelization-width 1000
fi
if (($# > 0)) || [[ -n ${APUS_ONLY:-} ]]; then
    log "swift test $*"
    exec swift test "${DEBUG_FLAGS[@]}" "$@"
fi

FAILED=()

# Runs some of the built tests, without `swift test`, which would plan the build anew for ten seconds. A failure does not end the
# script; a run that hangs is ended and counts as failed.
# run_tests WHICH SWIFT-TESTING-OPTION...
run_tests() {
    log "running the tests: $1"
    timeout 1200 "$TESTS" --testing-library swift-testing "${@:2}" 2>&1 | tee --append "$SEEN" || FAILED+=("$1")
}

# Tests with sockets wait most of the time, and have timeouts. The others are CPU-bound, so they run meanwhile
# with the lowest priority, and their output follows at the end. Members of a cluster that hear nothing for half a second count one
# another as failed, and a backend that is silent for a second fails its check: so only some tests with sockets run at a time.
SOCKETS='^(Node|Protocol|Proxy|Backends|EventLoops|Control|Discovery|Logs|Systemd|apus)Tests\.'
log "building the tests; SwiftPM counts the steps below"
swift build "${DEBUG_FLAGS[@]}" --build-tests
TESTS=$DEBUG_PRODUCTS/apusPackageTests.xctest
cd "$APUS_ROOT"
OUTPUT=$(mktemp) SEEN=$(mktemp)
nice -n 19 timeout 1200 "$TESTS" --testing-library swift-testing --skip "$SOCKETS|^ClusterTests\." >"$OUTPUT" 2>&1 &
WITHOUT_SOCKETS=$!
trap 'kill "$WITHOUT_SOCKETS" 2>/dev/null || true; rm -f "$OUTPUT" "$SEEN"' EXIT
run_tests "clusters" --filter '^ClusterTests\.' --experimental-maximum-parallelization-width 8
run_tests "whole nodes, and what else has sockets" --filter "$SOCKETS" --experimental-maximum-parallelization-width 32
log "the tests without sockets"
wait "$WITHOUT_SOCKETS" || FAILED+=("all without sockets")
cat "$OUTPUT"
if ((${#FAILED[@]} > 0)); then
    # The failures once more, since they stand among thousands of lines.
    grep --text --no-filename --max-count=10 --extended-regexp '✘.* Test .* recorded an issue|Fatal error|Program crashed' \
        "$SEEN" "$OUTPUT" | cut --bytes=-500 >&2 || true
    printf 'FAILED: %s\n' "${FAILED[@]}" >&2
    exit 1
fi
