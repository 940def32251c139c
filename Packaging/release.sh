#!/usr/bin/env bash
# Builds a release from the checked-out tag. Runs all steps, or only the named ones:
#
#   Packaging/release.sh [--output DIR] TAG [STEP...]
#
# --output     the output directory; default .build-release
#
# package      the Debian package, for Debian 12 and 13, and one with its debugging symbols
# image        the container image, as a file for `docker load`. Fails if one of its Debian packages has a pending update
# contents     a software bill of materials for the package and for the image, with versions and licences (SPDX)
# repository   an apt repository with the packages in DIR, in the directory `repository`, which any web server can serve.
#              Existing packages are kept, so a release can be added to earlier ones. Needs the key, and runs by default only with the URL
# checksums    SHA256SUMS of all files, signed if there is a key
#
# Each step reads the output of earlier steps from DIR. Steps may run on different machines, so that amd64 and arm64 packages go into one
# repository.
#
# APUS_RELEASE_KEY   the OpenPGP signing key: its name in gpg's keyring, or the output of `gpg --armor --export-secret-keys`
# APUS_RELEASE_URL   the URL where the repository will be published, such as https://packages.example.com/apus
# APUS               a binary to package instead of building one
# APUS_DEBIAN_MIRROR, APUS_SECURITY_MIRROR
#                    the sources of Debian's packages and of their security updates
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../Integration/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../Integration/lib.sh"

OUTPUT=$APUS_ROOT/.build-release
DEBIAN_MIRROR=${APUS_DEBIAN_MIRROR:-http://deb.debian.org/debian}
SECURITY_MIRROR=${APUS_SECURITY_MIRROR:-http://deb.debian.org/debian-security}
STEPS=(package image contents ${APUS_RELEASE_URL:+repository} checksums)

usage() {
    sed -n '2,/^set -e/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
}

while (($# > 0)); do
    case $1 in
        --output) OUTPUT=${2:?--output needs a directory} && shift 2 ;;
        -h | --help) usage && exit ;;
        -*) usage >&2 && exit 64 ;;
        *) break ;;
    esac
done
(($# > 0)) || { usage >&2 && exit 64; }
TAG=$1
shift
if (($# > 0)); then STEPS=("$@"); fi

APUS_VERSION=$(version_of_tag "$TAG") || die "$TAG is not a version tag such as v1.2.0 or v1.3.0-rc.1"
export APUS_VERSION
VERSION=$(debian_version "$APUS_VERSION")
WORK=$(mktemp -d "${TMPDIR:-/tmp}/apus-release.XXXXXX")
trap end EXIT

end() {
    if [[ -d $WORK/gpg ]]; then GNUPGHOME=$WORK/gpg gpgconf --kill all; fi
    rm -rf "$WORK"
}

# Reports all missing settings before anything is built.
check_needs() {
    local step needs_key='' missing=()
    for step in "${STEPS[@]}"; do
        case $step in
            repository)
                needs_key=yes
                [[ ${APUS_RELEASE_URL:-} =~ ^https?://[^[:space:]]+$ ]] ||
                    missing+=("APUS_RELEASE_URL: the repository's URL, such as https://packages.example.com/apus")
                ;;
            checksums) if [[ -n ${APUS_RELEASE_KEY:-} ]]; then needs_key=yes; fi ;;
            package | image | contents) ;;
            *) die "unknown step $step: see --help" ;;
        esac
    done
    if [[ -n $needs_key && -z ${APUS_RELEASE_KEY:-} ]]; then
        missing+=("APUS_RELEASE_KEY: the OpenPGP signing key, by name or as gpg --armor --export-secret-keys prints it")
    fi
    if ((${#missing[@]} > 0)); then die "a release needs$(printf '\n  %s' "${missing[@]}")"; fi
    if [[ -n $needs_key ]]; then find_key; fi
}

# Sets KEY to the fingerprint of the signing key.
find_key() {
    local name=$APUS_RELEASE_KEY
    require_packages gpg gpg-agent
    if [[ $name == *'PRIVATE KEY BLOCK'* ]]; then
        export GNUPGHOME=$WORK/gpg
        mkdir --mode 700 "$GNUPGHOME"
        gpg --batch --quiet --import <<<"$name" || die "gpg cannot import the key in APUS_RELEASE_KEY"
        name=''
    fi
    KEY=$(gpg --batch --with-colons --list-secret-keys ${name:+"$name"} 2>/dev/null |
        awk -F: '$1 == "fpr" && !seen { print $10; seen = 1 }') || true
    [[ -n $KEY ]] || die "gpg has no secret key for APUS_RELEASE_KEY${name:+=$name}: gpg --list-secret-keys lists the available keys"
}

sign() {
    gpg --batch --yes --quiet --local-user "$KEY" "$@" || die "gpg cannot sign with the key $KEY"
}

# Prints the file names of this release's packages, except the debugging symbols packages.
packages() {
    find . -maxdepth 1 -name "apus_${VERSION}_*.deb" -printf '%P\n' | sort | grep . ||
        die "$OUTPUT has no package of $VERSION: run the package step first"
}

make_package() {
    local package commit
    commit=$(git -C "$APUS_ROOT" rev-parse --verify --quiet "refs/tags/$TAG^{commit}") ||
        die "the tag $TAG does not exist; create it with: git tag $TAG"
    [[ $commit == "$(git -C "$APUS_ROOT" rev-parse HEAD)" ]] ||
        die "the tag $TAG is not checked out; run: git checkout $TAG"
    git -C "$APUS_ROOT" diff --quiet HEAD -- || die "the working tree differs from $TAG; set the changes aside with git stash"
    build_apus
    export APUS
    [[ $("$APUS" version) == "apus $APUS_VERSION"$'\n'* ]] ||
        die "$APUS is not version $APUS_VERSION: $("$APUS" version | head -n 1)"
    "$APUS_ROOT/Packaging/build-deb.sh" --output "$OUTPUT"
    rm -f build.log
    for package in $(packages); do
        # Debian 13 also provides its libraries under their Debian 12 package names, but Debian 12 lacks the new names.
        if dpkg-deb --field "$package" Depends | grep --quiet t64; then
            die "the package was built on a newer Debian and cannot be installed on Debian 12; build it on Debian 12"
        fi
    done
}

# Installs the package in a temporary Debian system and builds an image from the files that Apus needs, without a container engine.
# shellcheck disable=SC2016 # a program for the Debian's shell
make_image() {
    local name=apus:$APUS_VERSION scripts=$APUS_ROOT/Packaging/container architecture package
    architecture=$(dpkg --print-architecture)
    package=apus_${VERSION}_$architecture
    require_packages debian-archive-keyring mmdebstrap python3
    cp "$package.deb" "$WORK/apus.deb"
    # Ubuntu's apt does not trust Debian's keys, and mmdebstrap adds `signed-by` only to a mirror that is given as a URL.
    as_root unshare --mount --propagation private mmdebstrap --variant=apt --format=null \
        --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \
        --customize-hook="copy-in $WORK/apus.deb $scripts/collect.sh $scripts/check-updates.sh /srv" \
        --customize-hook='chroot "$1" sh /srv/collect.sh /srv/apus.deb /image' \
        --customize-hook='chroot "$1" sh /srv/check-updates.sh' \
        --customize-hook="tar-out /image $WORK/image.tar" bookworm - "$DEBIAN_MIRROR" "deb $DEBIAN_MIRROR bookworm-updates main" \
        "deb $SECURITY_MIRROR bookworm-security main" >"$WORK/image.log" 2>&1 ||
        die "the image cannot be built: $(tail -n 20 "$WORK/image.log")"
    "$scripts/image.py" "$WORK/image.tar" "$name" "$architecture" | gzip --no-name >"$WORK/image.tar.gz"
    mv "$WORK/image.tar.gz" "$package.image.tar.gz"
}

# Keeps an up-to-date SPDX file, because a package's file must be generated on the machine that built the binary.
make_contents() {
    local file list
    require_packages python3
    for file in $(packages) "apus_${VERSION}_"*.image.tar.gz; do
        list=${file%.tar.gz}
        list=${list%.deb}.spdx.json
        if [[ ! -e $file || $list -nt $file ]]; then continue; fi
        if [[ $file == *.deb ]]; then require_swift; fi
        "$APUS_ROOT/Packaging/contents.py" "$file" >"$WORK/contents"
        mv "$WORK/contents" "$list"
    done
}

# Adds this release's packages to the repository, writes the indexes of all its packages and signs the Release file.
make_repository() {
    local file architecture index
    require_packages apt-utils
    mkdir -p repository/pool
    for file in $(packages); do
        cp "$file" repository/pool/
        file=${file/apus_/apus-dbgsym_}
        if [[ -e $file ]]; then cp "$file" repository/pool/; fi
    done
    cd repository
    for architecture in amd64 arm64; do
        index=dists/stable/main/binary-$architecture/Packages
        mkdir -p "${index%/*}"
        apt-ftparchive --arch "$architecture" packages pool >"$index"
        gzip --keep --force --no-name "$index"
    done
    apt-ftparchive -o APT::FTPArchive::Release::Origin=Apus -o APT::FTPArchive::Release::Label=Apus \
        -o APT::FTPArchive::Release::Suite=stable -o APT::FTPArchive::Release::Codename=stable \
        -o APT::FTPArchive::Release::Architectures="amd64 arm64" -o APT::FTPArchive::Release::Components=main \
        release dists/stable >"$WORK/Release"
    sign --output "$WORK/InRelease" --clear-sign "$WORK/Release"
    sign --output "$WORK/Release.gpg" --armor --detach-sign "$WORK/Release"
    mv "$WORK"/{InRelease,Release,Release.gpg} dists/stable/
    write_source >apus.sources
    log "publish $PWD at $APUS_RELEASE_URL"
}

# Prints the file for /etc/apt/sources.list.d, with the public key embedded.
write_source() {
    cat <<SOURCE
Types: deb
URIs: ${APUS_RELEASE_URL%/}
Suites: stable
Components: main
Signed-By:
$(gpg --batch --armor --export-options export-minimal --export "$KEY" | sed 's/^$/./; s/^/ /')
SOURCE
}

make_checksums() {
    find . -maxdepth 1 -type f ! -name 'SHA256SUMS*' -printf '%P\0' | sort --zero-terminated | xargs --null sha256sum -- >SHA256SUMS
    rm -f SHA256SUMS.asc
    if [[ -n ${APUS_RELEASE_KEY:-} ]]; then sign --output SHA256SUMS.asc --armor --detach-sign SHA256SUMS; fi
}

check_needs
mkdir -p "$OUTPUT"
OUTPUT=$(readlink -f "$OUTPUT")
for step in "${STEPS[@]}"; do
    log "$TAG: $step"
    cd "$OUTPUT"
    "make_$step"
done
