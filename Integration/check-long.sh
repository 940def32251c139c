#!/usr/bin/env bash
# Runs the checks that are too slow for every change, in sequence: parser fuzzing, cluster simulations with 10,000 seeds, performance,
# upgrades from releases and downgrades, the package under systemd, the container image, the compose suite and reproducible builds.
#
#   APUS_RELEASED      the revisions to upgrade from; default: the first and the last release
#   APUS_GATEWAY_API   a checkout of Gateway API, without which its step fails; see Integration/check-gateways.sh
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source-path=SCRIPTDIR source=support/steps.sh
source "$APUS_ROOT/Integration/support/steps.sh"

APUS_RELEASED=${APUS_RELEASED:-a74541a ace5b3de}

try_parsers() {
    APUS_LONG_SECONDS=600 "$APUS_ROOT/Integration/test.sh"
}

simulate_clusters() {
    APUS_SIMULATION_SEEDS=10000 "$APUS_ROOT/Integration/test.sh" --filter '^Simulation\.|RolloutInvariantTests|RolloutHistoryTests' \
        --skip DrawnScenarioTests
}

# HeapTrimmerTests measures glibc's allocator, which the sanitizer replaces.
test_with_sanitizer() {
    APUS_BUILD_DIRECTORY=$APUS_ROOT/.build-asan APUS_ONLY=Cryptography,Encoders,EventLoops,HTTPWire,Multiplexing,Proxy,Routing \
        ASAN_OPTIONS=detect_leaks=0 "$APUS_ROOT/Integration/test.sh" --sanitize=address --skip HeapTrimmerTests
}

compare_imports() {
    require_packages haproxy nginx python3
    python3 -B "$APUS_ROOT/Integration/import-differential/compare.py" "$APUS" --count 1000 &&
        python3 -B "$APUS_ROOT/Integration/import-differential/access.py" "$APUS" --count 1000 &&
        python3 -B "$APUS_ROOT/Integration/import-differential/pools.py" "$APUS" --count 300
}

build_package() {
    "$APUS_ROOT/Packaging/build-deb.sh" --output "$APUS_ROOT/.build-deb"
}

step "randomized parser tests, ten minutes" try_parsers
step "cluster simulations, 10,000 seeds" simulate_clusters
step "drawn backend faults, 1,000 seeds" env APUS_SIMULATION_SEEDS=1000 "$APUS_ROOT/Integration/test.sh" --filter DrawnScenarioTests
step "plain swift test" swift test --package-path "$APUS_ROOT"
step "fuzzing" "$APUS_ROOT/Integration/fuzz.sh"
step "data plane tests under AddressSanitizer" test_with_sanitizer
step "connection handover under ThreadSanitizer" "$APUS_ROOT/Integration/checks/handover/check.sh" --tsan
needed_step "release build" build_apus
export APUS
# The limit is far above the noise, so it is only exceeded when every request has become slower.
step "quick benchmark" "$APUS_ROOT/Integration/bench.sh" --quick --limit 2.0
step "drawn backend faults on real nodes" python3 -B "$APUS_ROOT/Integration/balancing/drawn.py"
step "cluster timing" env APUS_TIMED=1 "$APUS_ROOT/Integration/check-cluster.sh"
step "dashboard timing" env APUS_TIMED=1 "$APUS_ROOT/Integration/check-page.sh"
step "OIDC session cookie overhead" env APUS_TIMED=1 APUS_COST_ROUNDS=45 "$APUS_ROOT/Integration/check-openid.sh"
step "shared socket timing" env APUS_TIMED=1 "$APUS_ROOT/Integration/check-sockets.sh"
step "ban overhead" env APUS_TIMED=1 "$APUS_ROOT/Integration/check-bans.sh"
step "documented limits" env APUS_TIMED=1 "$APUS_ROOT/Integration/check-scale.sh"
step "other CAs and DNS updates" "$APUS_ROOT/Integration/check-certificates.sh" caddy vault updates
step "OIDC with Glewlwyd" "$APUS_ROOT/Integration/checks/glewlwyd/check.sh"
step "database failovers" "$APUS_ROOT/Integration/checks/databases/check.sh"
step "application deploys" "$APUS_ROOT/Integration/checks/deploys/check.sh"
step "a cluster under random faults" "$APUS_ROOT/Integration/checks/faults/check.sh"
step "large rollout over a slow network" "$APUS_ROOT/Integration/check-large-rollout.sh"
step "tracing" "$APUS_ROOT/Integration/check-traces.sh"
step "alert rules" "$APUS_ROOT/Integration/check-alerts.sh"
step "container labels, compared with Traefik" "$APUS_ROOT/Integration/checks/traefik/check.sh"
step "1,000 generated nginx and HAProxy sites and their imports" compare_imports
step "5,000 Ingresses" "$APUS_ROOT/Integration/check-kubernetes.sh" --scale
step "rollout of 64 MB to 100 nodes" "$APUS_ROOT/Integration/check-large-rollout.sh" --hundred
step "Gateway API conformance" "$APUS_ROOT/Integration/check-gateways.sh"
for revision in $APUS_RELEASED; do
    step "upgrade from $revision and downgrade" "$APUS_ROOT/Integration/check-upgrade.sh" "$revision"
done
needed_step "package build" build_package
APUS_DEB=$(find "$APUS_ROOT/.build-deb" -maxdepth 1 -name 'apus_*.deb' | grep .)
export APUS_DEB
step "apt repository on Debian 12 and 13" "$APUS_ROOT/Packaging/check-repository.sh" "$APUS_DEB"
step "HTTP/3 under systemd on Debian 12 and 13" "$APUS_ROOT/Packaging/check-http3.sh" "$APUS_DEB"
for revision in $APUS_RELEASED; do
    step "package upgrade from $revision" "$APUS_ROOT/Packaging/check-upgrade.sh" "$revision" "$APUS_DEB"
done
step "the package on Debian 12 with systemd" "$APUS_ROOT/Packaging/check-install.sh" "$APUS_DEB"
step "the package on Debian 13 with systemd" env APUS_DEBIAN=trixie "$APUS_ROOT/Packaging/check-install.sh" "$APUS_DEB"
step "the manual's setup tasks on Debian 12 and 13" "$APUS_ROOT/Packaging/check-first-day.sh" "$APUS_DEB"
step "the container image" "$APUS_ROOT/Integration/check-container.sh"
step "compose suite" "$APUS_ROOT/Integration/compose.sh"
step "compose scenarios can fail" "$APUS_ROOT/Integration/check-compose.sh"
step "reproducible build" "$APUS_ROOT/Integration/check-reproducible.sh"
end_steps
