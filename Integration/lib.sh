# shellcheck shell=bash
# Shared shell functions. Source this file; do not run it.

APUS_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
APUS_STARTED=$SECONDS
# The exit status of a check that cannot run on this machine.
# shellcheck disable=SC2034 # used by the scripts that source this file
APUS_SKIPPED=77
# Multiplies the timeouts of a check, for a machine that is busy with other checks.
export APUS_TIMEOUT_FACTOR=${APUS_TIMEOUT_FACTOR:-1}
# Lets the checks import support/kit and the other shared Python modules.
export PYTHONPATH=$APUS_ROOT/Integration/support

# What a build needs besides the Swift toolchain. Each library is listed as DEBIAN-PACKAGE:PKG-CONFIG-NAME[:MINIMUM-VERSION].
APUS_BUILD_PROGRAMS=(g++ git pkg-config)
APUS_LIBRARIES=(
    libc-ares-dev:libcares libcrypt-dev:libcrypt libgnutls28-dev:gnutls libisal-dev:libisal libnghttp2-dev:libnghttp2
    libpcre2-dev:libpcre2-8 libsystemd-dev:libsystemd libyaml-dev:yaml-0.1 libzstd-dev:libzstd nettle-dev:nettle zlib1g-dev:zlib
)
# These are linked statically.
APUS_QUIC_LIBRARIES=(libngtcp2-dev:libngtcp2:1.11 libngtcp2-crypto-gnutls-dev:libngtcp2_crypto_gnutls:1.11 libnghttp3-dev:libnghttp3:1.8)
# The Debian packages of the programs that the tests use as clients and servers.
APUS_TEST_PACKAGES=(curl nghttp2-client nginx openssl python3)
# The packages that most integration checks need.
# shellcheck disable=SC2034 # used by the scripts that source this file
APUS_PEER_PACKAGES=("${APUS_TEST_PACKAGES[@]}" haproxy iproute2 jq procps util-linux wrk)
# shellcheck disable=SC2034
APUS_AIOQUIC=aioquic==1.9.3
# The Python packages that support/signed_site.py needs.
# shellcheck disable=SC2034
APUS_SIGNED_SITE=(django==5.2.20 django-oauth-toolkit==3.4.2 gunicorn==27.0.1)

# Debian installs servers in directories that are not in an ordinary user's PATH.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

log() {
    printf '==> [%4ds] %s\n' "$((SECONDS - APUS_STARTED))" "$*" >&2
}

die() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

# Exits because this system lacks something, and names the commands that work without it: die_with_remedy MESSAGE
die_with_remedy() {
    local script
    script=$(printf %q "$APUS_ROOT/Integration/docker.sh")
    die "$1"$'\n'"These commands need only Docker:$(printf '\n  %s' "$script "{demo,test,image,package})"
}

as_root() {
    if [[ $(id -u) -eq 0 ]]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        die "installing packages needs root: run as root, or install sudo"
    fi
}

# Runs an installation while no other script runs one, since checks run in parallel: exclusively COMMAND...
exclusively() {
    {
        flock 9
        "$@" 9<&-
    } 9<"$APUS_ROOT/Integration/lib.sh"
}

is_debian_12() {
    grep --quiet --no-messages '^VERSION_CODENAME=bookworm$' /etc/os-release
}

is_installed() {
    [[ $(dpkg-query --show --showformat='${db:Status-Status}' "$1" 2>/dev/null) == installed ]]
}

has_apt() {
    command -v apt-get >/dev/null && command -v dpkg-query >/dev/null
}

# Whether a Debian package is installed or, on a system without apt, its main program.
has_package() {
    local program=$1
    if has_apt; then
        is_installed "$1"
        return
    fi
    case $1 in
        iproute2) program=ip ;;
        nghttp2-client) program=nghttp ;;
        procps) program='ps' ;;
        python3-venv) program=python3 ;;
        util-linux) program=flock ;;
    esac
    type -P "$program" >/dev/null
}

# Installs the named Debian packages if they are missing, without starting or enabling their services.
require_packages() {
    local package missing=()
    for package in "$@"; do
        has_package "$package" || missing+=("$package")
    done
    if ((${#missing[@]} == 0)); then return; fi
    has_apt || die_with_remedy "the programs of these Debian packages are missing, and this system has no apt: ${missing[*]}"

    exclusively install_packages "${missing[@]}"
    for package in "${missing[@]}"; do
        is_installed "$package" || die "$package is still missing after apt-get install"
        case $package in
            apache2 | glewlwyd | nginx | haproxy | memcached | mosquitto | patroni | postgresql | prometheus | redis-server)
                keep_from_boot "$package"
                ;;
            varnish) keep_from_boot varnish && keep_from_boot varnishncsa ;;
            etcd-server | mariadb-server) keep_from_boot "${package%-server}" ;;
        esac
    done
}

install_packages() {
    log "installing $*"
    # A new machine has no package lists yet, and old lists name versions that no longer exist.
    if apt-get install --simulate --no-install-recommends "$@" >/dev/null 2>&1 && install_quietly "$@"; then return; fi
    # The update fails if any source is broken, but the other sources may still have the packages.
    as_root apt-get update --quiet >&2 || exit_if_interrupted "$?"
    install_quietly "$@" || die "could not install: $*"
}

install_quietly() {
    local status=0
    as_root "$APUS_ROOT/Integration/support/apt-install" "$@" >&2 || status=$?
    exit_if_interrupted "$status"
    return "$status"
}

# sudo runs its command in a separate terminal, so Ctrl-C may not reach the calling script: exit_if_interrupted STATUS
exit_if_interrupted() {
    if (($1 > 128)); then exit "$1"; fi
}

# Keeps a server from starting at boot: the tests start their own servers, so the packaged service is not needed.
keep_from_boot() {
    if command -v systemctl >/dev/null; then as_root systemctl --quiet disable "$1" >&2 || true; fi
    if command -v update-rc.d >/dev/null; then as_root update-rc.d "$1" disable >&2 || true; fi
}

# Installs PyPI packages into a virtual environment, which later runs reuse. The interpreter is DIRECTORY/bin/python.
# require_python DIRECTORY PACKAGE...
require_python() {
    require_packages python3-venv
    exclusively install_python "$@"
}

install_python() {
    local directory=$1
    shift
    if [[ ! -x $directory/bin/python ]]; then
        log "installing $*"
        python3 -m venv "$directory" >&2 || die "could not create a Python virtual environment"
    fi
    "$directory/bin/python" -m pip install --quiet --disable-pip-version-check "$@" >&2 || die "could not install: $*"
}

# Installs a program that Debian lacks from conda-forge, as DIRECTORY/bin/NAME. Later runs reuse it.
# require_program DIRECTORY NAME PACKAGE=VERSION...
require_program() {
    exclusively install_program "$@"
}

install_program() {
    [[ -x $1/bin/$2 ]] && return
    command -v micromamba >/dev/null || die "micromamba is required to install $2 from conda-forge"
    log "installing ${*:3}"
    micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:3}" >&2 || die "$2 could not be installed"
}

# Puts `swift` on the PATH, or exits with installation instructions.
find_swift() {
    local directory
    if ! command -v swift >/dev/null; then
        for directory in "${SWIFT_HOME:-}/usr/bin" "$HOME/.local/share/swiftly/bin" /usr/local/swift/usr/bin \
            /usr/libexec/swift/bin; do
            if [[ -x $directory/swift ]]; then
                PATH=$directory:$PATH
                break
            fi
        done
    fi
    command -v swift >/dev/null ||
        die_with_remedy "no Swift toolchain on the PATH: install Swift 6.3 from https://www.swift.org/install/linux/"
}

# The toolchain needs these libraries, but its archive does not include them.
require_swift_libraries() {
    if is_debian_12; then require_packages libcurl4 libncurses6 libsqlite3-0 libxml2; fi
}

require_swift() {
    local output version
    find_swift
    if ! output=$(swift --version 2>&1); then
        require_swift_libraries
        output=$(swift --version 2>&1) || die_with_remedy "swift --version failed: $output"
    fi
    version=$(sed -n 's/.*Swift version \([0-9]*\.[0-9]*\).*/\1/p' <<<"$output" | head -n 1)
    [[ -n $version ]] || die "swift --version printed no version: is the toolchain complete? ($(command -v swift))"
    [[ $(printf '%s\n' 6.1 "$version" | sort --version-sort | head -n 1) == 6.1 ]] ||
        die_with_remedy "Swift $version is too old: install Swift 6.3"
    [[ $version == 6.3 ]] || log "warning: this is Swift $version, and Apus is tested only with Swift 6.3"
    require_swift_libraries
}

# Prints what a build needs and neither the PATH nor pkg-config has, one per line: DEBIAN-PACKAGE DESCRIPTION
missing_build_needs() {
    local entry package name version
    for name in "${APUS_BUILD_PROGRAMS[@]}"; do
        command -v "$name" >/dev/null || echo "$name $name"
    done
    for entry in "${APUS_LIBRARIES[@]}"; do
        pkg-config --exists "${entry#*:}" 2>/dev/null || echo "${entry/:/ }"
    done
    for entry in "${APUS_QUIC_LIBRARIES[@]}"; do
        IFS=: read -r package name version <<<"$entry"
        if ! pkg-config --atleast-version="$version" "$name" 2>/dev/null || [[ ! -e $(pkg-config --variable=libdir "$name")/$name.a ]]; then
            echo "$package $name $version or later, with $name.a"
        fi
    done
}

# Prints the version of a package that apt would install, or nothing.
candidate_version() {
    LC_ALL=C apt-cache policy "$1" | sed -n 's/^ *Candidate: \([0-9].*\)/\1/p'
}

# Exits unless apt offers a version of a package or a later one. Changes only apt's package lists: check_candidate PACKAGE VERSION
check_candidate() {
    local offered
    [[ -n $(candidate_version "$1") ]] || as_root apt-get update --quiet >&2 || exit_if_interrupted "$?"
    offered=$(candidate_version "$1")
    dpkg --compare-versions "$offered" ge "$2" || die_with_remedy "Apus needs $1 $2 or later, and this system offers ${offered:-none}"
}

# is_at_least PACKAGE VERSION
is_at_least() {
    is_installed "$1" && dpkg --compare-versions "$(dpkg-query --show --showformat='${Version}' "$1")" ge "$2"
}

# Whether apt has a working source for bookworm-backports. Other sources may be broken.
has_backports() {
    local output
    [[ -n $(apt-get indextargets --no-release-info 'Release: bookworm-backports' 'Identifier: Packages') ]] || return 1
    output=$(as_root env LC_ALL=C apt-get update --quiet --error-on=any 2>&1) || exit_if_interrupted "$?"
    ! grep '^E: .*bookworm-backports' <<<"$output" >&2
}

# Makes bookworm-backports available to apt. Debian moves backports to its archive when a release's regular support ends.
add_backports() {
    local source list=/etc/apt/sources.list.d/apus-backports.list
    local sources=("${APUS_DEBIAN_MIRROR:-http://deb.debian.org/debian}")
    # The archive keeps the last Release file, which expires.
    sources+=("[check-valid-until=no] ${APUS_DEBIAN_ARCHIVE:-http://archive.debian.org/debian}")
    as_root rm -f "$list"
    if has_backports; then return; fi
    for source in "${sources[@]}"; do
        log "adding bookworm-backports from ${source##* } to $list"
        echo "deb $source bookworm-backports main" | as_root tee "$list" >/dev/null
        as_root chmod 644 "$list"
        # apt rejects all sources if two of them give different options for one repository.
        apt-get indextargets --no-release-info >/dev/null || continue
        as_root apt-get update --quiet --error-on=any --no-list-cleanup --option Dir::Etc::SourceList="$list" \
            --option Dir::Etc::SourceParts=- >&2 && return
        exit_if_interrupted "$?"
    done
    # A broken source would make every later update fail.
    as_root rm -f "$list"
    log "warning: no source of bookworm-backports works; fix apt's sources, or set APUS_DEBIAN_MIRROR or APUS_DEBIAN_ARCHIVE"
}

# Debian 12 has recent enough QUIC libraries only in its backports, from which apt takes nothing but the named packages. Other systems may
# have none, so call this function before installing anything else.
require_quic_packages() {
    local entry packages=()
    for entry in "${APUS_QUIC_LIBRARIES[@]}"; do
        if is_at_least "${entry%%:*}" "${entry##*:}"; then continue; fi
        is_debian_12 || check_candidate "${entry%%:*}" "${entry##*:}"
        packages+=("${entry%%:*}")
    done
    if ((${#packages[@]} == 0)); then return; fi
    if is_debian_12; then
        exclusively add_backports
        packages=("${packages[@]/%//bookworm-backports}")
    fi
    exclusively install_packages "${packages[@]}"
}

# Lets the compiler find QUIC libraries outside the system's directories. SwiftPM asks pkg-config only for the other libraries.
export_quic_paths() {
    local name quic_modules=("${APUS_QUIC_LIBRARIES[@]#*:}")
    for name in "${quic_modules[@]%:*}"; do
        if [[ $(pkg-config --variable=prefix "$name") == /usr ]]; then continue; fi
        CPATH=$(pkg-config --variable=includedir "$name")${CPATH:+:$CPATH}
        LIBRARY_PATH=$(pkg-config --variable=libdir "$name")${LIBRARY_PATH:+:$LIBRARY_PATH}
        export CPATH LIBRARY_PATH
    done
}

# Installs what a build lacks. Exits before it installs anything if this system cannot provide it all.
require_build_tools() {
    local missing package packages=(ca-certificates)
    require_swift
    missing=$(missing_build_needs)
    if has_apt; then
        if [[ $missing =~ libngtcp2|libnghttp3 ]]; then require_quic_packages; fi
        while read -r package _; do packages+=(${package:+"$package"}); done <<<"$missing"
        require_packages "${packages[@]}"
        missing=$(missing_build_needs)
    fi
    [[ -z $missing ]] ||
        die_with_remedy "install these, or add them to PATH or PKG_CONFIG_PATH:"$'\n'"$(cut -d ' ' -f 2- <<<"$missing")"
    export_quic_paths
}

# A package depends on Debian's builds of the libraries, so others will not do.
require_packaging_tools() {
    has_apt || die_with_remedy "the package can be built only on Debian"
    require_quic_packages
    require_packages "${APUS_BUILD_PROGRAMS[@]}" "${APUS_LIBRARIES[@]%%:*}" build-essential ca-certificates debhelper dpkg-dev
}

# Prints a tag's version, such as 1.2.0 for v1.2.0 or 1.3.0-rc.1 for v1.3.0-rc.1. Fails if the tag is not a version tag.
version_of_tag() {
    [[ $1 =~ ^v?([0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?)$ ]] || return 1
    printf '%s\n' "${BASH_REMATCH[1]}"
}

# Prints the highest version among the tags on HEAD, or nothing if HEAD has no version tag.
tagged_version() {
    local tag
    # A source tree without .git may be inside another project's repository.
    [[ -e $APUS_ROOT/.git ]] || return 0
    for tag in $(git -C "$APUS_ROOT" -c versionsort.suffix=- tag --points-at HEAD --sort=-version:refname); do
        if version_of_tag "$tag"; then return; fi
    done
}

# Converts a version to Debian's format, in which 1.3.0~rc.1 sorts before 1.3.0.
debian_version() {
    printf '%s\n' "${1//-/\~}"
}

# The release build flags, used for benchmarks, checks and the package. Run-time exclusivity checks cost 3 % of a request's time, so only
# tests have them. The binary loads libraries from the system paths and resolves all symbols at startup. Debugging information covers only
# functions and lines, which backtraces need; the rest would take a tenth of the build time.
#
# The binary does not depend on the build directory. Its paths are relative to the repository root, and it contains neither compiler cache
# paths nor hashes derived from such paths. Integration/checks/reproducible verifies this. Swift's -file-prefix-map is not used,
# because it also changes the index from which SwiftPM discovers tests.
APUS_RELEASE_FLAGS=(
    --configuration release
    -Xswiftc -gline-tables-only
    -Xcc -gline-tables-only
    --disable-local-rpath
    -Xswiftc -enforce-exclusivity=unchecked
    -Xswiftc -cross-module-optimization
    -Xlinker -z -Xlinker now
    # Swift exports all symbols by default, which keeps 4 MB of names and unused code in the program.
    -Xlinker --no-export-dynamic
    # Swift writes macro expansions to TMPDIR. It maps their paths only if they share no prefix with the compilation directory.
    -Xswiftc -file-compilation-dir -Xswiftc .
    -Xswiftc -debug-prefix-map -Xswiftc "$(dirname "${TMPDIR:-/tmp}/.")/swift-generated-sources=swift-generated-sources"
    -Xswiftc -debug-prefix-map -Xswiftc "$APUS_ROOT=."
    -Xcc "-ffile-prefix-map=$APUS_ROOT=."
    -Xswiftc -Xfrontend -Xswiftc -no-clang-module-breadcrumbs
    -Xswiftc -Xfrontend -Xswiftc -disable-incremental-llvm-codegen
    # The output of Swift 6.3's own loop unroller differs between runs. LLVM still unrolls loops.
    -Xswiftc -Xllvm -Xswiftc -sil-disable-pass=loop-unroll
)

# Makes SwiftPM compile C with Integration/support/clang, which is faster, unless CC is already set.
use_quick_clang() {
    if [[ -n ${CC:-} ]]; then return; fi
    APUS_CLANG=$(swift -print-target-info | sed -n 's|.*"runtimeResourcePath": "\(.*\)/lib/swift".*|\1/bin/clang|p')
    if [[ -x $APUS_CLANG ]]; then export APUS_CLANG CC=$APUS_ROOT/Integration/support/clang; fi
}

# Builds for release and sets APUS to the binary. Skips the build if APUS is already set.
build_apus() {
    if [[ -n ${APUS:-} ]]; then
        [[ -x $APUS ]] || die "APUS=$APUS is not executable"
        return
    fi
    require_build_tools
    log "building apus for release; SwiftPM counts the steps below"
    (
        use_quick_clang
        unset APUS_TEST_INDEX
        export APUS_VERSION=${APUS_VERSION-$(tagged_version)}
        # The build's working directory is also recorded in the binary.
        cd "$APUS_ROOT"
        export APUS_STATIC=1
        # SwiftPM starts with modules whose names are late in the alphabet. Building the dependencies of the largest modules first keeps
        # the end of the build from running on a single core.
        swift build "${APUS_RELEASE_FLAGS[@]}" --target Backends >&2 &&
            swift build "${APUS_RELEASE_FLAGS[@]}" --product apus >&2
    ) || die "the build failed"
    APUS=$(swift build "${APUS_RELEASE_FLAGS[@]}" --package-path "$APUS_ROOT" --show-bin-path)/apus
    [[ -x $APUS ]] || die "the build produced no binary at $APUS"
}

# Prepares the debug build that the demo and the tests share. Sets DEBUG_FLAGS to its SwiftPM options and DEBUG_PRODUCTS to its
# output directory. It omits debugging information and the editor index, and compiles each module as a whole; each saves a third.
prepare_debug_build() {
    local directory=$APUS_ROOT/.build-debug
    # A subset of the modules has different package dependencies from the full build.
    if [[ -n ${APUS_ONLY:-} ]]; then directory=$APUS_ROOT/.build-only; fi
    if [[ ${APUS_SIMULATE:-} == 1 ]]; then directory+=-optimized; fi
    directory=${APUS_BUILD_DIRECTORY:-$directory}
    require_build_tools
    use_quick_clang
    DEBUG_FLAGS=(
        --package-path "$APUS_ROOT" --scratch-path "$directory" --disable-index-store -Xswiftc -gnone -Xcc -g0
        -Xswiftc -whole-module-optimization -Xswiftc -disable-batch-mode -Xswiftc -no-emit-module-separately-wmo
        -Xswiftc -num-threads -Xswiftc 2 -Xswiftc -use-ld=lld
    )
    DEBUG_PRODUCTS=$(swift build "${DEBUG_FLAGS[@]}" --show-bin-path)
    # Package.swift reads this.
    export APUS_TEST_INDEX=$DEBUG_PRODUCTS/index/store
}

# As root, restarts the script in a network namespace with only the loopback interface. Chromium aborts its requests whenever an
# address of the machine changes, for example when a container starts. Call this function after installing and building.
isolate_network() {
    if [[ $EUID -ne 0 || -n ${APUS_NETWORK_IS_ISOLATED:-} ]]; then return; fi
    require_packages iproute2
    export APUS APUS_NETWORK_IS_ISOLATED=yes
    exec unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$BASH" "$0"
}

# Retries a command until it succeeds. Only the attempt at the deadline prints its errors: wait_until SECONDS COMMAND...
wait_until() {
    local end=$((SECONDS + $1 * APUS_TIMEOUT_FACTOR))
    shift
    while ((SECONDS < end)); do
        if "$@" >/dev/null 2>&1; then return 0; fi
        sleep 0.05
    done
    "$@" >/dev/null || return 1
}

# Whether process $1 is alive (a zombie is not).
is_alive() {
    local state
    state=$(sed -n 's/^State:[[:space:]]*\(.\).*/\1/p' "/proc/$1/status" 2>/dev/null) || return 1
    [[ -n $state && $state != Z && $state != X ]]
}
