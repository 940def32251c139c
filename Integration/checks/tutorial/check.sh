#!/usr/bin/env bash
# Follows docs/getting-started.md as an ordinary user of a fresh Debian 12 with systemd. Needs root.
#
#   Integration/checks/tutorial/check.sh DEB
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

DEB=${1:?name the package that Packaging/build-deb.sh has built}
require_packages iproute2 mmdebstrap util-linux
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/hosts.sh
source "$SUPPORT/hosts.sh"
trap 'status=$?; end_hosts; end_all "$status"' EXIT

# Writes standard input to a file on the host.
put() {
    on_host tutorial install -D --mode 644 /dev/stdin "$1"
}

make_debian bookworm
start_host tutorial bookworm
on_host tutorial useradd --create-home --home-dir /srv/reader --shell /bin/bash reader
put /etc/sudoers.d/reader <<<'reader ALL=NOPASSWD: ALL'
put "/srv/reader/.build-deb/${DEB##*/}" <"$DEB"
put /srv/page.md <"$APUS_ROOT/docs/getting-started.md"
put /srv/follow.py <"$SUPPORT/follow.py"
on_host tutorial timeout 600 runuser --login reader --command 'python3 /srv/follow.py /srv/page.md' ||
    die "the tutorial failed: $(on_host tutorial sh -c 'tail /srv/reader/apus-tutorial/node-*.log')"
wait_until 60 on_host tutorial sh -c '! ss --listening --tcp --numeric | grep ":80 "' || die "port 80 is still open after the tutorial"
