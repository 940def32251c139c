#!/usr/bin/env bash
# Runs the test suite. Installs missing dependencies, including the real clients and servers that the tests use, and passes its options to
# `swift test`. Simulations and randomized tests run with few seeds; Integration/simulate.sh runs them all.
#
#   APUS_ONLY      builds and tests only these modules, such as Gossip,Health
#   APUS_SIMULATE  with 1, optimizes the simulated modules and runs all seeds
#   APUS_LONG_SECONDS
#                  runs only the randomized tests, each for this many seconds and with new inputs
#   APUS_SEED      runs randomized tests with only this seed, for example to reproduce a failure of a long run
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

prepare_debug_build
if [[ -z ${APUS_ONLY:-} ]]; then require_packages "${APUS_TEST_PACKAGES[@]}"; fi
if [[ -n ${APUS_LONG_SECONDS:-} ]]; then
    if (($# == 0)); then set -- --filter '[Ff]uzz'; fi
    set -- "$@" --experimental-maximum-parallelization-width 1000
fi
if (($# > 0)) || [[ -n ${APUS_ONLY:-} ]]; then
    log "swift test $*"
    exec swift test "${DEBUG_FLAGS[@]}" "$@"
fi

FAILED=()
# The command through which run_tests starts the tests, if any.
LAUNCHER=()

# Runs some of the built tests directly, because `swift test` would spend ten seconds planning the build again. A failure does not stop
# the script. A run that hangs is killed and counts as failed.
# run_tests NAME SWIFT-TESTING-OPTION...
run_tests() {
    log "running the tests: $1"
    # timeout starts a process group, which Ctrl-C does not reach. The script waits in the foreground, so that its trap can stop the group.
    timeout 1200 "${LAUNCHER[@]}" "$TESTS" --testing-library swift-testing "${@:2}" 2>&1 | tee --append "$SEEN" &
    wait "$!" || FAILED+=("$1")
}

# Tests with sockets mostly wait, and have timeouts. The other tests are CPU-bound, so they run concurrently at the lowest priority, and
# their output is printed last. SocketsTrait limits how many test functions run at once, and the options below also limit their cases.
SOCKETS='^(Node|Protocol|Proxy|Backends|EventLoops|Control|Discovery|Logs|Systemd|apus)Tests\.'
SOCKETS+='|Tests\.(BlockingQueue|ContainerEngineWatcher|Ticker|TypedResourceWatch)Tests/'
log "building the tests; SwiftPM counts the steps below"
swift build "${DEBUG_FLAGS[@]}" --build-tests
TESTS=$DEBUG_PRODUCTS/apusPackageTests.xctest
cd "$APUS_ROOT"
OUTPUT=$(mktemp) SEEN=$(mktemp)
nice -n 19 timeout 1800 "$TESTS" --testing-library swift-testing --skip "$SOCKETS|^ClusterTests\." >"$OUTPUT" 2>&1 &
WITHOUT_SOCKETS=$!
trap 'kill $(jobs -p) 2>/dev/null || true; rm -f "$OUTPUT" "$SEEN"' EXIT
run_tests "clusters" --filter '^ClusterTests\.' --experimental-maximum-parallelization-width 8
run_tests "nodes and other tests with sockets" --filter "$SOCKETS" --experimental-maximum-parallelization-width 32
# The packaged service may not make memory executable, so PCRE2 uses its interpreter there. 65 is PR_SET_MDWE, new in Linux 6.3.
DENY_JIT='import ctypes, os, sys; sys.exit(1) if ctypes.CDLL(None).prctl(65, 1, 0, 0, 0) else os.execvp(sys.argv[1], sys.argv[1:])'
if python3 -c "$DENY_JIT" true; then
    LAUNCHER=(python3 -c "$DENY_JIT")
    run_tests "routing without PCRE2's JIT" --filter '^RoutingTests\.'
else
    log "skipping the routing tests without PCRE2's JIT, which need Python and Linux 6.3"
fi
log "the tests without sockets"
wait "$WITHOUT_SOCKETS" || FAILED+=("tests without sockets")
cat "$OUTPUT"
if ((${#FAILED[@]} > 0)); then
    # Repeats the failures, which are hard to find among thousands of lines.
    grep --text --no-filename --max-count=10 --extended-regexp '✘.* Test .* recorded an issue|Fatal error|Program crashed' \
        "$SEEN" "$OUTPUT" | cut --bytes=-500 >&2 || true
    printf 'FAILED: %s\n' "${FAILED[@]}" >&2
    exit 1
fi
