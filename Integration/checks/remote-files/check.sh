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
trap 'status=$?; rm -f "$WORK"/hang*; umount --lazy "$WORK/mount" || true; end_all "$status"' EXIT

# download_is_intact CURL-OPTIONS...
download_is_intact() {
    curl --silent --fail --max-time 120 "$@" "http://$NODE_ADDRESS/numbers.txt" | cmp - "$WORK/source/numbers.txt"
}

# serves PATH TEXT
serves() { [[ $(curl --silent --max-time 120 "http://$NODE_ADDRESS$1") == "$2" ]]; }

mkdir "$WORK/source" "$WORK/mount" "$WORK/local" "$WORK/linking"
echo local | tee "$WORK/local/page.txt" >"$WORK/linking/page.txt"
echo remote >"$WORK/source/page.txt"
ln -s local "$WORK/current"
ln -s "$WORK/mount" "$WORK/linking/shared"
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
      - {match: {path: /page.txt}, files: "$WORK/current"}
      - {match: {path_prefix: /linking}, rewrite: {path_prefix: /}, files: {directory: "$WORK/linking", links: "$WORK/mount"}}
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

# The kernel knows the remote name, so only opening it waits for the server.
for _ in 1 2 3; do expect "a local file is served" serves /page.txt local; done
expect "a file beside a link is served" serves /linking/page.txt local
ln -sfn mount "$WORK/current"
for path in /page.txt /linking/shared/page.txt; do
    stat "$WORK/current/page.txt" "$WORK/linking/shared/page.txt" >/dev/null
    rm "$WORK/hung"
    touch "$WORK/hang-open"
    serves "$path" remote &
    download=$!
    expect "a link leads $path to the hung file server" wait_until 20 test -e "$WORK/hung"
    expect "a local file is served meanwhile" curl --silent --fail --max-time 20 --output /dev/null "http://$NODE_ADDRESS/linking/page.txt"
    rm "$WORK/hang-open"
    expect "the remote file is served when the server recovers" wait "$download"
done
summarize
