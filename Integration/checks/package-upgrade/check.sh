#!/usr/bin/env bash
# Installs the package of the previous release on a systemd host, then upgrades it to this revision under load. The configuration,
# overrides, bans, rollouts and connections must survive. The packaged binary must also read the certificates, OIDC sessions and other
# state that earlier releases recorded. Over a release below 0.7.0, the package must restart nothing. Prints one line per check. Needs root.
#
#   Integration/checks/package-upgrade/check.sh REVISION [DEB]
#
# REVISION   the git revision of the previous release
# DEB        the package to upgrade to; default: Packaging/build-deb.sh builds one
# APUS_OLD   the program of REVISION; default: built in .build-revisions, and kept there
#
# shellcheck disable=SC2016 # programs for the host's shell
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

REVISION=${1:?"usage: check.sh REVISION [DEB]"}
DEB=${2:-}
# Transfers that are under way during the upgrade, enough for each instance to have some. Each takes 15 s.
DOWNLOADS=6
DOWNLOAD_BYTES=1500000
# The banned client: an additional address on the loopback interface of the test host.
BANNED=192.0.2.7

require_packages debhelper dpkg-dev iproute2 mmdebstrap python3 util-linux
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/hosts.sh
source "$SUPPORT/hosts.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/revisions.sh
source "$SUPPORT/revisions.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/repack.sh
source "$SUPPORT/repack.sh"
trap 'status=$?; end_hosts; end_all "$status"' EXIT

on() {
    on_host lb "$@"
}

# Packages a binary without compression or symbols, which are slow, and prints the path: pack SCRIPT PROGRAM DIRECTORY
pack() {
    env DPKG_DEB_COMPRESSOR_TYPE=none DEB_BUILD_OPTIONS=noautodbgsym APUS="$2" "$1" --output "$3" >"$3.list"
    grep '/apus_[^/]*\.deb$' "$3.list"
}

start_backends_there() {
    on sh -c 'cat >/srv/backends.conf' <<'CONF'
pid /run/backends.pid;
events {}
http {
    access_log off;
    server {
        listen 127.0.0.1:8000;
        listen 127.0.0.1:8001;
        root /srv/www;
        location = / { return 200 "$server_port\n"; }
        location = /large { limit_rate 100k; }
    }
}
CONF
    on sh -c 'mkdir /srv/www && head -c "$1" /dev/urandom >/srv/www/large && chmod -R a+rX /srv/www' sh "$DOWNLOAD_BYTES"
    on systemd-run --quiet --unit=backends nginx -e stderr -g 'daemon off;' -c /srv/backends.conf
}

answers_of() {
    on sh -c 'for _ in 1 2 3 4 5 6 7 8; do curl --silent --fail http://localhost/; done' | sort --unique | xargs
}

only_first_serves() {
    [[ $(answers_of) == 8000 ]]
}

both_serve() {
    [[ $(answers_of) == "8000 8001" ]]
}

programs() {
    on sh -c 'for unit in apus@1 apus@2; do sha256sum "/proc/$(systemctl show --property=MainPID --value $unit)/exe"; done' |
        cut -d ' ' -f 1 | sort --unique | xargs
}

# Whether a jq condition holds for the admin API of both instances: both_report PATH CONDITION
both_report() {
    local socket
    for socket in admin admin-2; do
        [[ $(on curl --silent --fail --unix-socket "/run/apus/$socket.sock" "http://localhost$1" | on jq "$2") == true ]] || return 1
    done
}

# Rolls out a listener that responds with $1.
roll_out() {
    on sh -c 'cat >/srv/site.yaml' <<<"listeners: {shared: {address: '127.0.0.1:0', routes: [{respond: {body: $1}}]}}"
    on apus rollout /srv/site.yaml --watch 0s --note "$1"
}

# Whether that listener's response, as "BODY STATUS", matches a regex on both instances: both_respond CLIENT-ADDRESS REGEX
both_respond() {
    local socket address
    for socket in admin admin-2; do
        address=$(on curl --silent --fail --unix-socket "/run/apus/$socket.sock" http://localhost/v1/status |
            on jq --raw-output '.listeners[] | select(.name == "shared") | .address')
        [[ -n $address && $(on curl --silent --interface "$1" --write-out ' %{http_code}' "http://$address/") =~ $2 ]] || return 1
    done
}

# check_shared_state WHEN
check_shared_state() {
    expect "$1: both instances list the ban" \
        wait_until 10 both_report /v1/bans "[.bans[] | [.client, .reason]] == [[\"$BANNED\", \"scraping\"]]"
    expect "  and enforce it" wait_until 10 both_respond "$BANNED" ' (403|000)$'
    expect "$1: both instances list the rollouts" \
        wait_until 10 both_report /v1/rollouts '[.rollouts[] | [.note, .state]] == [["second", "done"], ["first", "done"]]'
    expect "  and serve the last one" wait_until 10 both_respond 127.0.0.1 '^second 200$'
    expect "$1: both instances respond to a cluster-wide query" \
        wait_until 10 both_report /v1/cluster '[.members[].state] == ["alive", "alive"] and .silent + .older == []'
}

# Installs the package $1, and keeps the output in $WORK/install.log.
install_package() {
    on apt-get install --yes --allow-downgrades --option Dpkg::Options::=--force-confold "/srv/${1##*/}" >"$WORK/install.log" 2>&1
}

runs_new_program() {
    [[ $(programs) == "$(on sha256sum /usr/bin/apus | cut -d ' ' -f 1)" && $(programs) != "$OLD_PROGRAM" ]]
}

# The package of the previous release, with a lower version, stands in for an older release.
check_outdated_release() {
    expect "a package below 0.7.0 installs" install_package "$OUTDATED"
    expect "the new package installs over it" install_package "$DEB"
    expect "  and says to install 0.7.0 first" grep 'install 0\.7\.0 first' "$WORK/install.log"
    expect "  and leaves the old instances running" test "$(programs)" = "$OLD_PROGRAM"
    expect "the package of $REVISION installs again" install_package "$OLD"
    expect "the new package installs over it" install_package "$DEB"
    expect "  and both instances run the new binary" runs_new_program
}

clone_revision "$REVISION"
build_revision "$REVISION"
mkdir "$WORK/old"
OLD=$(pack "$CLONE/Packaging/build-deb.sh" "$APUS_OLD" "$WORK/old")
OUTDATED=$WORK/outdated.deb
repack "$OLD" "$OUTDATED" 0.6.0 true
if [[ -z $DEB ]]; then
    build_apus
    mkdir "$WORK/new"
    DEB=$(pack "$APUS_ROOT/Packaging/build-deb.sh" "$APUS" "$WORK/new")
fi
make_debian bookworm >"$WORK/debian.log" 2>&1 || die "could not bootstrap Debian: $(tail -n 5 "$WORK/debian.log")"
start_host lb bookworm
for package in "$OLD" "$OUTDATED" "$DEB"; do on sh -c 'cat >"/srv/$1"' sh "${package##*/}" <"$package"; done
start_backends_there

expect "the package of $REVISION installs" on apt-get install --yes "/srv/${OLD##*/}"
on sed -i 's/^\( *\)- 127\.0\.0\.1:8000$/&\n\1- 127.0.0.1:8001   # an edit/' /etc/apus/apus.yaml
on sh -c 'echo "rollout: true" >>/etc/apus/apus.yaml'
on systemctl --quiet enable --now apus@1 apus@2
expect "two instances serve from two backends" wait_until 30 both_serve
expect "one backend is drained" on apus drain web/127.0.0.1:8001 --admin unix:/run/apus/admin.sock
expect "  and gets no requests" wait_until 10 only_first_serves
on ip address add "$BANNED/32" dev lo
for note in first second; do expect "the $note rollout completes" roll_out "$note"; done
expect "a client is banned" on apus ban "$BANNED" --for 1h --reason scraping
check_shared_state "before the upgrade"
BEFORE=$(on sha256sum /etc/apus/apus.yaml /etc/apus/cluster.key)
OLD_PROGRAM=$(programs)

on systemd-run --quiet --unit=visitor sh -c 'while sleep 0.02; do curl --silent --fail --output /dev/null http://localhost/ || echo failed; done'
for ((number = 1; number <= DOWNLOADS; number++)); do
    on systemd-run --quiet --unit="download-$number" --property=RemainAfterExit=yes \
        curl --silent --fail --output "/srv/large-$number" http://localhost/large
done
sleep 1
expect "the new package installs over it" install_package "$DEB"
expect "both instances run the new binary" runs_new_program
expect "configuration and key are unchanged" test "$BEFORE" = "$(on sha256sum /etc/apus/apus.yaml /etc/apus/cluster.key)"
expect "the configuration is valid, and needs no upgrade step" on runuser --user=apus -- apus check --upgrade
expect "the override still applies" test "$(answers_of)" = 8000
expect "  and is listed" on sh -c 'apus overrides | grep "127.0.0.1:8001"'
whole() {
    [[ $(on sh -c 'sha256sum /srv/www/large /srv/large-* | cut -d " " -f 1 | sort | uniq --count' | xargs | cut -d ' ' -f 1) == $((DOWNLOADS + 1)) ]]
}
expect "$DOWNLOADS downloads that spanned the upgrade are intact" wait_until 30 whole
on systemctl stop visitor
FAILURES=$(on journalctl --unit=visitor --output=cat | grep --count '^failed' || true)
expect "no request fails during the upgrade ($FAILURES failed)" test "$FAILURES" = 0
expect "the override can be removed" on apus undrain web/127.0.0.1:8001
expect "  and both backends serve" wait_until 10 both_serve
check_shared_state "after the upgrade"
# With both stopped, the state can only come from the files.
on systemctl stop apus@1 apus@2
on systemctl start apus@1 apus@2
check_shared_state "after a full restart"
expect "the last rollout can be reverted" on apus rollout back
expect "  and the first one is served" wait_until 10 both_respond 127.0.0.1 '^first 200$'
expect "the ban can be lifted" on apus unban "$BANNED"
expect "  and the client is served" wait_until 10 both_respond "$BANNED" '^first 200$'
check_outdated_release
log "state stored by earlier releases"
dpkg-deb --extract "$DEB" "$WORK/unpacked"
APUS=$WORK/unpacked/usr/bin/apus "$APUS_ROOT/Integration/checks/stored-state/check.sh" || fail "the stored-state check passes"
summarize
