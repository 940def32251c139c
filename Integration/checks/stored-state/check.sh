#!/usr/bin/env bash
# Starts a node on the state directory that each release recorded, and checks that nothing is lost. The node's clock is set back to the
# time of the recording, so that nothing has expired. Needs root or user namespaces.
#
#   APUS       the program to check; default: built from this repository
#   APUS_KEEP  set it to keep the directory with configurations and logs
set -euo pipefail
PACKAGES=(datefudge jq)
# shellcheck source-path=SCRIPTDIR source=setup.sh
source "$(dirname "${BASH_SOURCE[0]}")/setup.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/revisions.sh
source "$SUPPORT/revisions.sh"

for recording in "$APUS_ROOT"/Tests/Releases/*/stored; do
    release=$(basename "$(dirname "$recording")")
    run_checks "$release" datefudge "@$(jq .time "$recording/manifest.json")" \
        python3 "$(dirname "$0")/verify.py" "$APUS" "$recording" "$WORK/$release"
done
recording=$APUS_ROOT/Tests/Releases/$PREVIOUS_RELEASE/stored
run_checks faults datefudge "@$(jq .time "$recording/manifest.json")" \
    python3 "$(dirname "$0")/faults.py" "$APUS" "$recording" "$WORK/faults"
summarize
