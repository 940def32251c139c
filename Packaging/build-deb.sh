#!/usr/bin/env bash
# Builds the Debian package apus_VERSION_ARCH.deb, and apus-dbgsym_VERSION_ARCH.deb with its debugging symbols.
#
#   Packaging/build-deb.sh [--output DIR] [--version VERSION]
#
# --output    where the packages go; default .build-deb, which keeps only the latest build
# --version   the package's version, if it differs from the binary's, as for a build between releases or an upgrade test
#
# The binary takes its version from the checked-out tag, or else from Sources/Support/C/CVersion.
# If the environment variable APUS names a binary, that binary is packaged. Otherwise the script builds one.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../Integration/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../Integration/lib.sh"

OUTPUT=$APUS_ROOT/.build-deb
VERSION=

usage() {
    sed -n '2,/^set -e/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
}

while (($# > 0)); do
    case $1 in
        --output) OUTPUT=${2:?--output needs a directory} && shift 2 ;;
        --version) VERSION=${2:?--version needs a version} && shift 2 ;;
        -h | --help) usage && exit ;;
        *) usage >&2 && exit 64 ;;
    esac
done

# Prints the version that the binary reports.
program_version() {
    "$APUS" version | sed -n '1s/^apus //p'
}

# Prints the version of the first changelog entry.
changelog_version() {
    sed -n '1s/^apus (\([^)]*\)).*/\1/p' "$1"
}

# Copies the repository's tracked and new files, without ignored build artifacts: lay_out DIR
lay_out() {
    local list
    rm -rf "$1"
    mkdir -p "$1"
    list=$(mktemp)
    if [[ -e $APUS_ROOT/.git ]] && git -C "$APUS_ROOT" rev-parse --git-dir >/dev/null 2>&1; then
        git -C "$APUS_ROOT" ls-files --cached --others --exclude-standard -z >"$list"
    else
        (cd "$APUS_ROOT" && find . -name '.build*' -prune -o -type f -print0) >"$list"
    fi
    # The list includes files whose deletion is not yet committed.
    tar --directory "$APUS_ROOT" --create --null --files-from "$list" --ignore-failed-read 2>/dev/null |
        tar --directory "$1" --extract
    rm -f "$list"
}

# Prepends an entry for version $2 to changelog $1, with the date of the HEAD commit.
add_entry() {
    local rest signature
    rest=$(<"$1")
    signature=$(sed -n '/^ -- /{p;q}' <<<"$rest")
    if [[ -e $APUS_ROOT/.git ]]; then signature="${signature%%>*}>  $(git -C "$APUS_ROOT" log -1 --format=%cD)"; fi
    {
        printf 'apus (%s) stable; urgency=medium\n\n  * Apus %s.\n\n%s\n' "$2" "$(program_version)" "$signature"
        printf '\n%s\n' "$rest"
    } >"$1"
}

if [[ -z ${APUS:-} ]]; then require_swift; fi
require_packaging_tools
build_apus
APUS=$(readlink -f "$APUS")
export APUS
mkdir -p "$OUTPUT"
OUTPUT=$(readlink -f "$OUTPUT")

staging=$OUTPUT/tree
# debhelper passes the build directory to a shell without quoting it.
if [[ $staging == *[^[:alnum:]/._-]* ]]; then
    staging=$(mktemp -d)
    trap 'rm -rf "$staging"' EXIT
fi
tree=$staging/apus
lay_out "$tree"
VERSION=${VERSION:-$(debian_version "$(program_version)")}
if [[ $VERSION != "$(changelog_version "$tree/debian/changelog")" ]]; then add_entry "$tree/debian/changelog" "$VERSION"; fi
log "building the package $VERSION"
(cd "$tree" && dpkg-buildpackage --build=binary --no-sign) >"$OUTPUT/build.log" 2>&1 || {
    tail -n 40 "$OUTPUT/build.log" >&2
    die "dpkg-buildpackage failed; its full output is in $OUTPUT/build.log"
}
# The documented `apt install ./.build-deb/apus_*.deb` must match only the new package.
if [[ $OUTPUT -ef $APUS_ROOT/.build-deb ]]; then rm -f "$OUTPUT"/apus{,-dbgsym}_*.deb; fi
for package in "$staging"/*.deb; do
    mv "$package" "$OUTPUT/"
    printf '%s\n' "$OUTPUT/${package##*/}"
done
rm -rf "$staging"
