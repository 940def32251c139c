#!/usr/bin/env bash
# Checks what Packaging/publish.sh asks of GitHub and the registry, with functions that stand in for gh and docker.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"

export CALLS=$WORK/calls
mkdir "$WORK/.build-release"
(cd "$APUS_ROOT" && cp --parents Integration/lib.sh Packaging/publish.sh Packaging/release.sh "$WORK")

# PUBLISHED lists the tags of stable releases, and FAILING the subcommands that fail; `view` fails if a release does not exist.
gh() {
    echo "gh $*" >>"$CALLS"
    if [[ $2 == list ]]; then tr ' ' '\n' <<<"${PUBLISHED:-}"; fi
    [[ ${FAILING-view} != *"$2"* ]]
}

docker() {
    echo "docker $*" >>"$CALLS"
}
export -f gh docker

publish() {
    : >"$CALLS"
    touch "$WORK/.build-release/apus_$(debian_version "$1")_amd64."{deb,image.tar.gz}
    "$WORK/Packaging/publish.sh" "v$1" registry.test/Apus 2>"$WORK/errors"
}

called() {
    grep --quiet -- "$1" "$CALLS"
}

# expect_latest VERSION PUBLISHED true|false
expect_latest() {
    local moved=false
    PUBLISHED=$2 publish "$1"
    if called 'apus:latest'; then moved=true; fi
    expect "$1 after ${2:-nothing}: the image is the latest: $3" test "$moved" = "$3"
    expect "$1 after ${2:-nothing}: the release is the latest: $3" called "release edit v$1 --draft=false .*--latest=$3"
}

expect_latest 0.5.0 '' true
expect "a new release is created as a draft" called 'release create v0.5.0 --draft'
expect "it is published last" matches "$(tail -n 1 "$CALLS")" 'release edit .*--prerelease=false'
expect_latest 0.10.0 'v0.9.0 nightly v0.4.0' true
expect_latest 0.5.0 'v0.5.0 v0.4.0' true
expect_latest 0.4.1 'v0.4.0 v0.5.0' false
expect_latest 0.6.0-rc.1 v0.5.0 false
expect "a release candidate is a prerelease" called 'release edit .*--prerelease=true'

FAILING='' publish 0.5.0
expect "an existing release is not created again" not called 'release create'
expect "an existing draft is published" called 'release edit v0.5.0 --draft=false'
FAILING=upload expect "a rejected upload is an error" not publish 0.5.0
expect "no image is pushed after it" not called '^docker'
FAILING='view list' expect "an unknown list of releases is an error" not publish 0.4.1
expect "no image is pushed without it" not called '^docker'
summarize
