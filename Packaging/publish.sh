#!/usr/bin/env bash
# Publishes the output of Packaging/release.sh: attaches the files and their checksums to a GitHub release, pushes the images under one tag
# for all architectures, and then makes the release public. Needs docker with buildx and gh, both logged in.
#
#   Packaging/publish.sh TAG IMAGE    for example: v1.2.0 ghcr.io/OWNER/apus
#
# A tag such as v1.3.0-rc.1 makes a prerelease. Only the highest other version becomes `latest`. APUS_RELEASE_KEY, if set, signs the
# checksums.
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
    if [[ $IS_LATEST == true ]]; then tags+=(--tag "$IMAGE:latest"); fi
    docker buildx imagetools create "${tags[@]}" "${images[@]}"
}

upload_assets() {
    # The release exists already if it was made on GitHub's release page, or if this script has run before.
    gh release view "$TAG" >/dev/null 2>&1 ||
        gh release create "$TAG" --draft --verify-tag --title "Apus $VERSION" \
            --notes "The packages run on Debian 12 and 13. The image is \`$IMAGE:$VERSION\`. Read \`docs/upgrading.md\` before you upgrade."
    gh release upload "$TAG" --clobber "$ASSETS"/*
}

# Sets IS_PRERELEASE and IS_LATEST to true or false.
classify_version() {
    local tag tags highest
    IS_PRERELEASE=false IS_LATEST=false
    if [[ $VERSION == *-* ]]; then IS_PRERELEASE=true && return; fi
    tags=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1000 --json tagName --jq '.[].tagName')
    highest=$(for tag in "$TAG" $tags; do version_of_tag "$tag" || true; done | sort --version-sort | tail -n 1)
    if [[ $highest == "$VERSION" ]]; then IS_LATEST=true; fi
}

cd "$APUS_ROOT"
classify_version
collect_assets
upload_assets
push_images
gh release edit "$TAG" --draft=false --prerelease="$IS_PRERELEASE" --latest="$IS_LATEST"
