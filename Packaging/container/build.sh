#!/usr/bin/env bash
# Builds the container image `apus` from the Debian package.
#
#   Packaging/container/build.sh [--tag NAME] [--package FILE] [--base IMAGE]
#
# --tag       the image's name; default apus:VERSION, and apus:latest beside it
# --package   the package; default: the newest in .build-deb, which is built where there is none
# --base      the Debian that the package is installed in meanwhile; default debian:bookworm-slim
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../Integration/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../Integration/lib.sh"

TAG='' DEB='' BASE=debian:bookworm-slim
while (($# > 0)); do
    case $1 in
        --tag) TAG=${2:?--tag needs a name} && shift 2 ;;
        --package) DEB=${2:?--package needs a file} && shift 2 ;;
        --base) BASE=${2:?--base needs an image} && shift 2 ;;
        -h | --help) sed -n '2,/^set -e/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" && exit ;;
        *) die "no option $1: see --help" ;;
    esac
done

newest_package() {
    find "$APUS_ROOT/.build-deb" -maxdepth 1 -name 'apus_*.deb' -printf '%T@ %p\n' 2>/dev/null |
        sort --numeric-sort --reverse | sed -n '1s/^[^ ]* //p'
}

command -v docker >/dev/null || die "there is no docker; on Debian: apt install docker.io"
DEB=${DEB:-$(newest_package)}
if [[ -z $DEB ]]; then
    "$APUS_ROOT/Packaging/build-deb.sh" >&2
    DEB=$(newest_package)
fi
[[ -r $DEB ]] || die "the package $DEB cannot be read"
# Integration/docker.sh calls this script on systems without dpkg too.
if [[ ${DEB##*/} =~ ^apus_(.+)_[a-z0-9]+\.deb$ ]]; then version=${BASH_REMATCH[1]}; else version=$(dpkg-deb --field "$DEB" Version); fi
version=${version//\~/-}

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
cp "$DEB" "$context/apus.deb"
cp "$APUS_ROOT/Packaging/container/"{Dockerfile,collect.sh} "$context/"
log "building the image of apus $version"
docker build --quiet --build-arg "BASE=$BASE" --tag "${TAG:-apus:$version}" "$context" >&2
if [[ -z $TAG ]]; then docker tag "apus:$version" apus:latest; fi
docker image inspect --format '{{.Size}}' "${TAG:-apus:$version}" |
    awk -v name="${TAG:-apus:$version}" '{ printf "%s: %.0f MB\n", name, $1 / 1e6 }'
