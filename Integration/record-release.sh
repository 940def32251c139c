#!/usr/bin/env bash
# Records a release for the tests that hold later programs to what it wrote: Integration/record-release.sh NAME
#
# NAME is a case of `Release` in Tests/Support/Releases, and the folder of Tests/Releases that is written. Its configurations
# have to be there: those of the release before, with the new keys.
#
#   APUS  the released program; default: built from this repository, which must be at the release in any case
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

FOLDER=$APUS_ROOT/Tests/Releases/${1:-}
[[ $# == 1 && -d $FOLDER/configurations ]] || die "usage: record-release.sh NAME, with configurations in $FOLDER"
require_packages "${APUS_PEER_PACKAGES[@]}"
build_apus
log "recording what $APUS says and writes"
python3 "$APUS_ROOT/Integration/support/recorder/record.py" "$APUS" "$FOLDER"
APUS=$APUS "$APUS_ROOT/Integration/checks/stored-state/record.sh" "$FOLDER/stored"
log "recording what it means"
APUS_RECORD=$1 swift test --package-path "$APUS_ROOT" --filter Released
