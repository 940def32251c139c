#!/usr/bin/env bash
# Checks that MCP servers and clients from the official Python SDK keep their sessions through three nodes and the loss of one.
#
#   APUS       the program to check; default: built from this repository
#   APUS_KEEP  set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

require_packages curl
require_python "$APUS_ROOT/.build-mcp" mcp==1.30.0
build_apus
isolate_network
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"

HERE=$APUS_ROOT/Integration/checks/mcp
PYTHON=$APUS_ROOT/.build-mcp/bin/python
declare -A APP GOSSIP WEB

for name in a b c; do
    APP[$name]=$(free_port)
    start "app-$name" "$PYTHON" -B "$HERE/server.py" "$name" "${APP[$name]}"
    wait_until 120 curl --silent --output /dev/null "http://127.0.0.1:${APP[$name]}/" || die "no server: $(cat "$WORK/app-$name.log")"
done
BACKENDS="[$(printf '"127.0.0.1:%s", ' "${APP[@]}")]"
(umask 077 && head -c 32 /dev/urandom | base64 >"$WORK/cluster.key")
for node in a b c; do
    GOSSIP[$node]=127.0.0.1:$(free_port)
    WEB[$node]=$(free_port)
    mkdir "$WORK/state-$node"
    cat >"$WORK/$node.yaml" <<YAML
node: {name: $node, host: host-$node, threads: 1, state_directory: "$WORK/state-$node"}
cluster: {address: "${GOSSIP[$node]}", join: ["${GOSSIP[a]}"], key_file: "$WORK/cluster.key"}
admin: {address: "unix:$WORK/$node.sock"}
listeners:
  web:
    address: 127.0.0.1:${WEB[$node]}
    routes:
      - {match: {path: /control}, rewrite: {path: /mcp}, pool: control}
      - pool: mcp
pools:
  mcp: {algorithm: round_robin, sticky: {app_header: {name: mcp-session-id}}, backends: $BACKENDS}
  control: {algorithm: round_robin, backends: $BACKENDS}
YAML
    start "$node" "$APUS" run --config "$WORK/$node.yaml"
    wait_until 60 curl --silent --output /dev/null "http://127.0.0.1:${WEB[$node]}/" || die "no node: $(cat "$WORK/$node.log")"
done
LAST_NODE=$STARTED
wait_until 60 metric_exceeds a '^apus_cluster_members.*alive' 2 || die "the nodes form no cluster"

run_checks clients "$PYTHON" -B "$HERE/clients.py" "$LAST_NODE" "${WEB[a]}" "${WEB[b]}" "${WEB[c]}"
summarize
