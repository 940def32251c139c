#!/usr/bin/env bash
# Publishes the output of Packaging/release.sh: pushes the images under one tag for all architectures, then creates a GitHub release with
# the files and their checksums. Needs docker with buildx and gh, both logged in.
#
#   Packaging/publish.sh TAG IMAGE    for example: v1.2.0 ghcr.io/OWNER/apus
#
# A tag such as v1.3.0-rc.1 makes a prerelease, and leaves the image `latest` unchanged. APUS_RELEASE_KEY, if set, signs the checksums.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../Integration/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../Integration/lib.sh"

(($# == 2)) || die "usage: publish.sh TAG IMAGE"
# Registries accept only lowercase names.
TAG=$1 IMAGE=${2,,}
VERSION=$(version_of_tag "$TAG") || die "$TAG is not a version tag such as v1.2.0 or v1.3.0-rc.1"
ASSETS=$(mktemp -d)
trap 'rm -rf "$ASSETS"' EXIT

collect_assets() {
    local file name
    for file in "$APUS_ROOT"/.build-release/apus*_"$(debian_version "$VERSION")"_*; do
        [[ -e $file ]] || die ".build-release has no files of $VERSION: run Packaging/release.sh $TAG"
        name=${file##*/}
        # GitHub replaces a tilde in a file name, which would then differ from its name in the checksums.
        cp "$file" "$ASSETS/${name//\~/-}"
    done
    "$APUS_ROOT/Packaging/release.sh" --output "$ASSETS" "$TAG" checksums
}

push_images() {
    local file name images=() tags=(--tag "$IMAGE:$VERSION")
    for file in "$ASSETS"/*.image.tar.gz; do
        name=$IMAGE:$VERSION-$(basename "${file##*_}" .image.tar.gz)
        docker load --input "$file"
        docker tag "apus:$VERSION" "$name"
        docker push "$name"
        images+=("$name")
    done
    if [[ $VERSION != *-* ]]; then tags+=(--tag "$IMAGE:latest"); fi
    docker buildx imagetools create "${tags[@]}" "${images[@]}"
}

create_release() {
    local options=(--verify-tag --title "Apus $VERSION")
    # The release exists already if its tag was made on GitHub's release page, or if this script has run before.
    if gh release view "$TAG" >/dev/null 2>&1; then
        gh release upload "$TAG" --clobber "$ASSETS"/*
        return
    fi
    if [[ $VERSION == *-* ]]; then options+=(--prerelease); fi
    gh release create "$TAG" "${options[@]}" \
        --notes "The packages run on Debian 12 and 13. The image is \`$IMAGE:$VERSION\`. Read \`docs/upgrading.md\` before you upgrade." \
        "$ASSETS"/*
}

cd "$APUS_ROOT"
collect_assets
push_images
create_release
