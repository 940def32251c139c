#!/usr/bin/env bash
# Builds the Debian package and runs the checks that need no installation: lintian, licences, sizes, linking, debugging symbols and shell
# completions. Also checks that a node with the unedited default configuration responds with 503, and that packaging is reproducible.
#
#   Integration/checks/package/check.sh [--output DIR]
#
# --output    where the packages go; default .build-deb
#
# If the environment variable APUS names a binary, that binary is packaged. Otherwise the script builds one.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

# Limits in KiB for the installed size, and for an idle node's resident and private memory. Most of the resident memory is pages of the
# program, which instances share and of which the kernel maps a varying number.
INSTALLED_MAX=$((60 * 1024))
RESIDENT_MAX=$((48 * 1024))
PRIVATE_MAX=$((10 * 1024))
OUTPUT=$APUS_ROOT/.build-deb

usage() {
    sed -n '2,/^set -e/s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
}

while (($# > 0)); do
    case $1 in
        --output) OUTPUT=${2:?--output needs a directory} && shift 2 ;;
        -h | --help) usage && exit ;;
        *) usage >&2 && exit 64 ;;
    esac
done

WORK=$(mktemp -d)
NODE=
HOLDER=
# shellcheck source-path=SCRIPTDIR source=../../support/ports.sh
source "$APUS_ROOT/Integration/support/ports.sh"
trap clean EXIT

clean() {
    local process
    for process in $NODE $HOLDER; do kill -KILL "$process" 2>/dev/null || true; done
    rm -rf "$WORK"
}

# Another directory, time zone, locale and umask must produce the same package. Skips the symbols, which take most of the time.
check_same_again() {
    local again=$WORK/again
    (umask 077 && TZ=Pacific/Auckland LC_ALL=C DEB_BUILD_OPTIONS=noautodbgsym "$APUS_ROOT/Packaging/build-deb.sh" --output "$again") >/dev/null
    cmp "$PACKAGE" "$again/${PACKAGE##*/}" || die "packaging the same binary again produced a different package"
}

check_lintian() {
    # CI runs as root, which lintian would warn about.
    lintian --allow-root --fail-on error,warning "$PACKAGE" "$SYMBOLS" || die "lintian reported errors or warnings"
}

# The package must list the licences of all linked libraries.
check_copyright() {
    [[ -d $APUS_ROOT/.build/checkouts ]] || swift package --package-path "$APUS_ROOT" resolve >&2
    "$APUS_ROOT/Packaging/copyright.py" --check || die "debian/copyright does not match the linked libraries"
}

# The package must contain its news, and every file that the README links to.
check_manual() {
    local directory=$WORK/package/usr/share/doc/apus page
    zcmp --silent "$directory/NEWS.Debian.gz" "$APUS_ROOT/debian/NEWS" || die "debian/NEWS is missing from the package"
    while read -r page; do
        [[ -e $directory/$page ]] || die "the README links to $page, which is missing from the package"
    done < <(grep --only-matching --perl-regexp '\]\(\K[^)#:]+(?=[)#])' "$directory/README.md" | sort --unique)
}

check_sizes() {
    local installed
    installed=$(dpkg-deb --field "$PACKAGE" Installed-Size)
    log "package $(stat --format=%s "$PACKAGE") bytes, installed $installed KiB, program $(stat --format=%s "$PROGRAM") bytes"
    ((installed <= INSTALLED_MAX)) || die "the installed size is $installed KiB, more than $INSTALLED_MAX"
}

# The binary must be hardened, stripped and linked with the static Swift runtime.
check_linking() {
    local dynamic sections
    dynamic=$(readelf --wide --dynamic --program-headers "$PROGRAM")
    grep -q 'FLAGS_1.*NOW.*PIE' <<<"$dynamic" || die "the binary is not position independent, or uses lazy binding"
    grep -q GNU_RELRO <<<"$dynamic" || die "the binary's relocation tables stay writable (no RELRO)"
    if grep -qE 'RUNPATH|RPATH' <<<"$dynamic"; then die "the binary has an RPATH or RUNPATH"; fi
    if grep -qE 'NEEDED.*lib(swift|Foundation|_Foundation)' <<<"$dynamic"; then die "the Swift runtime is not static"; fi
    sections=$(readelf --wide --section-headers "$PROGRAM")
    if grep -q '\.debug_info' <<<"$sections"; then die "the program is not stripped"; fi
}

# The debugging symbols must match the binary and resolve an address to a Swift source line.
check_symbols() {
    local id file addresses place
    id=$(readelf --notes "$PROGRAM" | sed -n 's/.*Build ID: //p')
    file=$WORK/symbols/usr/lib/debug/.build-id/${id:0:2}/${id:2}.debug
    [[ -f $file ]] || die "the symbols have no file for the program's build ID $id"
    # Finds the function that validates a configuration, including its compiler-generated variants.
    addresses=$(nm "$file" | awk '$3 ~ /ApusConfiguration.*4load5bytes/ && $2 ~ /[Tt]/ { print "0x" $1 }')
    [[ -n $addresses ]] || die "the symbols do not include Configuration.load(bytes:file:checkRegex:)"
    place=$(addr2line --exe="$file" <<<"$addresses" | awk '/Sources\/ControlPlane\/ConfigurationReader\/.*\.swift:[0-9]/ && !seen { print; seen = 1 }')
    [[ -n $place ]] || die "no address in Configuration.load resolves to a source line: $addresses"
    log "symbols: $place"
}

check_completions() {
    local share=$WORK/package/usr/share
    # Sourcing the file must register the completion function.
    bash -c "source '$share/bash-completion/completions/apus' && complete -p apus" >/dev/null || die "bash: no completion"
    zsh -n "$share/zsh/vendor-completions/_apus" || die "zsh cannot parse the completion script"
    grep -qx '#compdef apus' "$share/zsh/vendor-completions/_apus" || die "the zsh completion script has no #compdef line"
    fish --no-execute "$share/fish/vendor_completions.d/apus.fish" || die "fish cannot parse the completion script"
    cmp "$share/apus/apus.schema.json" "$APUS_ROOT/Packaging/schema/apus.schema.json" || die "the schema is missing or differs"
}

# Runs the packaged configuration with other listening addresses, because systemd does not provide the sockets here.
check_default_configuration() {
    local port resident private file=$WORK/apus.yaml
    "$PROGRAM" check --config "$WORK/package/etc/apus/apus.yaml" || die "the default configuration is not valid"
    (umask 077 && "$PROGRAM" keygen >"$WORK/cluster.key")
    port=$(free_port)
    # The default backend address may also be in use on this machine.
    sed -e '/^ *socket: http$/d' -e "s/^\( *address:\) .*:8080.*/\1 127.0.0.1:$port/" \
        -e "s/127\.0\.0\.1:8000/127.0.0.1:$(free_port)/" \
        -e "s|^\( *\)socket: health$|\1address: unix:$WORK/health.sock|" \
        -e "s|unix:/run/apus/|unix:$WORK/|" -e "s|/var/log/apus/|$WORK/|" \
        -e "s|/etc/apus/cluster.key|$WORK/cluster.key|" -e "s/^\( *address:\) 127\.0\.0\.1:7946/\1 127.0.0.1:$(free_port)/" \
        "$WORK/package/etc/apus/apus.yaml" >"$file"
    printf '\nnode: {state_directory: %s}\n' "$WORK" >>"$file"
    "$PROGRAM" run --config "$file" 2>"$WORK/node.log" &
    NODE=$!
    wait_until 30 answers_503 "$port" || die "the default configuration did not respond with 503: $(<"$WORK/node.log")"
    wait_until 10 grep --quiet '"status":503' "$WORK/access.log" || die "the default configuration has no access log"
    wait_until 10 "$PROGRAM" status --admin "unix:$WORK/admin.sock" || die "the node does not report its status"
    resident=$(sed -n 's/^VmRSS:[[:space:]]*\([0-9]*\) kB/\1/p' "/proc/$NODE/status")
    private=$(sed -n 's/^RssAnon:[[:space:]]*\([0-9]*\) kB/\1/p' "/proc/$NODE/status")
    log "an idle node: $resident KiB resident, $private KiB private"
    ((private <= PRIVATE_MAX)) || die "an idle node uses $private KiB of private memory, more than $PRIVATE_MAX"
    ((resident <= RESIDENT_MAX)) || die "an idle node uses $resident KiB, more than $RESIDENT_MAX"
    kill -KILL "$NODE"
    wait "$NODE" 2>/dev/null || true
    NODE=
}

answers_503() {
    [[ $(curl --silent --max-time 5 --output /dev/null --write-out '%{http_code}' "http://127.0.0.1:$1/") == 503 ]]
}

require_packages binutils curl fish lintian python3 zsh
build_apus
export APUS
"$APUS_ROOT/Packaging/build-deb.sh" --output "$OUTPUT" >"$WORK/packages"
SYMBOLS=$(grep -- '-dbgsym_' "$WORK/packages") || die "no debugging symbols package was built"
PACKAGE=$(grep -v -- '-dbgsym_' "$WORK/packages")
dpkg-deb --extract "$PACKAGE" "$WORK/package"
dpkg-deb --extract "$SYMBOLS" "$WORK/symbols"
PROGRAM=$WORK/package/usr/bin/apus
hold_ports

check_copyright
check_manual
check_sizes
check_linking
check_symbols
check_completions
check_default_configuration
log "checking that packaging is reproducible"
check_same_again
log "lintian"
check_lintian
log "$PACKAGE passed all checks"
