#!/usr/bin/env bash
# Builds the Debian package from two clean clones, each as a packager does who has its git URL, and checks that both are the same
# bytes: the folder, the time, the time zone, the language and the umask make no difference.
#
#   Integration/check-reproducible.sh [URL]
#
# URL   what to clone; default: what is committed here
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

URL=${1:-file://$APUS_ROOT}

require_packages debhelper dpkg-dev
require_build_tools
WORK=$(mktemp -d "${TMPDIR:-/tmp}/apus-reproducible.XXXXXX")
trap 'rm -rf "$WORK"' EXIT

# build_in FOLDER: leaves the packages in the folder
build_in() {
    mkdir -p "$WORK/$1"
    git clone --quiet --depth 1 "$URL" "$WORK/$1/apus"
    log "building in $WORK/$1"
    (cd "$WORK/$1/apus" && env --unset=APUS dpkg-buildpackage --build=binary --no-sign) >"$WORK/$1/log" 2>&1 || {
        tail -n 40 "$WORK/$1/log" >&2
        die "dpkg-buildpackage failed"
    }
    # Only the packages are compared, and two builds take gigabytes.
    rm -rf "$WORK/$1/apus"
}

# Tells which files of two packages differ: differences PACKAGE PACKAGE
differences() {
    local tree=$WORK/differences
    dpkg-deb --raw-extract "$1" "$tree/1"
    dpkg-deb --raw-extract "$2" "$tree/2"
    diff --recursive --brief "$tree/1" "$tree/2" >&2 || true
    rm -rf "$tree"
}

build_in first
(
    umask 077
    export TZ=Pacific/Auckland LC_ALL=C
    build_in a/second/place
)

different=0
for package in "$WORK"/first/*.deb; do
    again=$WORK/a/second/place/${package##*/}
    if cmp --silent "$package" "$again"; then
        log "the same bytes: ${package##*/}, $(sha256sum "$package" | cut -c 1-16)"
    else
        log "different: ${package##*/}"
        differences "$package" "$again"
        different=1
    fi
done
((different == 0)) || die "two builds of the same sources differ"
