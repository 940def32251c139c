#!/usr/bin/env bash
# Serves files from a FUSE mount, and checks that a file server that hangs during a download delays no other request. Needs root.
#
#   APUS       the program to check; default: built from this repository
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

require_packages curl jq python3-fusepy
build_apus
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"
trap 'status=$?; rm -f "$WORK/hang"; umount --lazy "$WORK/mount" || true; end_all "$status"' EXIT

# download_is_intact CURL-OPTIONS...
download_is_intact() {
    curl --silent --fail --max-time 120 "$@" "http://$NODE_ADDRESS/numbers.txt" | cmp - "$WORK/source/numbers.txt"
}

mkdir "$WORK/source" "$WORK/mount"
seq 500000 >"$WORK/source/numbers.txt"
start filesystem /usr/bin/python3 "$(dirname "$0")/filesystem.py" "$WORK/source" "$WORK/mount" "$WORK"
wait_until 20 test -e "$WORK/mount/numbers.txt" || die "cannot mount: $(<"$WORK/filesystem.log")"
cat >"$WORK/apus.yaml" <<YAML
node: {threads: 1}
admin: {address: "unix:$WORK/node.sock"}
listeners:
  web:
    address: 127.0.0.1:0
    routes:
      - {match: {path: /other}, respond: {status: 200}}
      - {files: "$WORK/mount", compression: true}
YAML
start_node node "$WORK/apus.yaml"

for version in --http1.0 --http1.1 --http2-prior-knowledge; do
    expect "a download with $version is intact" download_is_intact "$version"
    expect "a compressed download with $version is intact" download_is_intact "$version" --compressed
done

# A new modification time keeps the response out of the compression cache.
touch --date yesterday "$WORK/source/numbers.txt"
touch "$WORK/hang"
download_is_intact --compressed &
download=$!
expect "the file server hangs during a download" wait_until 20 test -e "$WORK/hung"
expect_status "another route responds meanwhile" 200 "http://$NODE_ADDRESS/other"
rm "$WORK/hang"
expect "the download completes when the file server recovers" wait "$download"
summarize
