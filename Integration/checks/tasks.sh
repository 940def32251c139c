# shellcheck shell=bash
# The runners and commands that list.sh names; Integration/check.sh sources it after support/steps.sh.

# The checks run a copy of the release build, because the package step calls the build again while they run.
RELEASE=${APUS:-$APUS_ROOT/.build/ci/apus}

# Runs a step that uses all cores or asserts on latencies, and so needs the machine to itself.
exclusive_step() {
    wait_for_steps
    step "$@"
}

# Runs the release build, without which the later steps cannot run.
release_step() {
    step "$@"
    if [[ ${FAILED[*]} == *"$1"* ]]; then end_steps; fi
    export APUS=$RELEASE
}

# run_check DIRECTORY [VARIABLE=VALUE...] [ARGUMENT...]
run_check() {
    local script=Integration/checks/$1/check.sh variables=()
    shift
    while [[ ${1:-} == *=* ]]; do
        variables+=("$1")
        shift
    done
    env "${variables[@]}" "$script" "$@"
}

# Runs a command with the package as its last argument.
with_package() {
    "$@" "$APUS_DEB"
}

build_release() {
    build_apus
    if [[ $APUS != "$RELEASE" ]]; then install -D "$APUS" "$RELEASE"; fi
}

build_package() {
    if [[ -z ${APUS_DEB:-} ]]; then
        Packaging/build-deb.sh
        APUS_DEB=$(find "$APUS_ROOT/.build-deb" -maxdepth 1 -name 'apus_*.deb')
    fi
    [[ -r $APUS_DEB ]] || die "APUS_DEB=$APUS_DEB cannot be read"
    export APUS_DEB
}

# Builds the package without APUS, as users do; the build finds that the program is up to date. Then follows the tutorial with it.
check_package() {
    rm -rf .build-deb
    env --unset=APUS Integration/checks/package/check.sh && Integration/checks/tutorial/check.sh .build-deb/apus_*.deb
}

# Uses the package that check_package has built: run_scenarios SCENARIO...
run_scenarios() {
    local package
    package=$(find "$APUS_ROOT/.build-deb" -maxdepth 1 -name 'apus_*.deb' | grep .)
    APUS_DEB=$package Integration/compose.sh "$@"
}

build_tests() {
    prepare_debug_build
    swift build "${DEBUG_FLAGS[@]}" --build-tests
}

# Runs at the lowest priority, so that it takes only the CPU time that the checks leave.
build_tests_when_idle() {
    prepare_debug_build
    # With autogroup scheduling, nice has no effect on processes of other sessions, such as the servers that the checks start.
    setsid sh -c '[ ! -w /proc/self/autogroup ] || echo 19 >/proc/self/autogroup; exec nice -n 19 "$@"' sh \
        swift build "${DEBUG_FLAGS[@]}" --build-tests &
    trap 'kill -TERM -- "-$!"' TERM
    wait "$!"
}

# Unlike `swift test`, this plans no build, and fails if no test matches: run_built_tests VARIABLE=VALUE FILTER
run_built_tests() {
    env "$1" "$DEBUG_PRODUCTS/apusPackageTests.xctest" --testing-library swift-testing --filter "$2"
}

simulate_clusters() {
    APUS_SIMULATION_SEEDS=10000 Integration/simulate.sh --filter '^Simulation\.' --skip DrawnScenarioTests
    APUS_SIMULATION_SEEDS=10000 Integration/test.sh --filter 'RolloutInvariantTests|RolloutHistoryTests'
}

run_simulation_seeds() {
    APUS_SIMULATION_SEEDS=1000 Integration/simulate.sh --filter ClusterSimulationTests/generated
    APUS_SIMULATION_SEEDS=200 Integration/simulate.sh --filter 'HealthSimulationTests/generated|LimitSimulationTests/limits_hold'
    APUS_SIMULATION_SEEDS=50 Integration/simulate.sh --filter HealthSimulationTests/lostChecks
    APUS_SIMULATION_SEEDS=15 Integration/simulate.sh --filter ActiveSimulationTests/generated
    build_tests
    run_built_tests APUS_SIMULATION_SEEDS=200 RolloutInvariantTests
}

# Continues after the fixed seeds. APUS_LONG_SECONDS would draw new ones, and so make a release fail by chance.
run_fuzz_seeds() {
    local seed
    build_tests
    for seed in {20..39}; do run_built_tests "APUS_SEED=$seed" TenantIsolationTests/fuzzIsolation; done
    for seed in {150..399}; do run_built_tests "APUS_SEED=$seed" 'LabelFuzzTests/anyLabels|ImportFuzzTests/haproxyInput'; done
}

# The skipped tests measure glibc's allocator and the addresses of local variables, and the sanitizer changes both.
test_with_sanitizer() {
    APUS_BUILD_DIRECTORY=$APUS_ROOT/.build-asan APUS_ONLY=Cryptography,Encoders,EventLoops,HTTPWire,Multiplexing,Proxy,Routing \
        ASAN_OPTIONS=detect_leaks=0 Integration/test.sh --sanitize=address --skip 'HeapTrimmerTests|do_not_deepen_the_stack'
}
