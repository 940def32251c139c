#!/usr/bin/env bash
# Runs a node under mixed load for two hours, with reloads, overrides, backend failures, and a member that joins and leaves. Every five
# minutes the load pauses and the node's memory, file descriptors and threads are measured. The final values must match those after the
# first five minutes. Clients, backends and node use about a tenth of a core.
#
#   Integration/soak.sh [--minutes N]     default 120
#   Integration/soak.sh --judge FILE      evaluates the measurements saved by an earlier run
#
#   APUS        the program to check; default: built from this repository
#   APUS_KEEP   set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

MINUTES=120 JUDGED=''
while (($# > 0)); do
    case $1 in
        --minutes)
            MINUTES=${2:-}
            [[ $MINUTES =~ ^([2-9]|[1-9][0-9]{1,3})$ ]] || die "--minutes needs a whole number from 2 to 9999"
            shift 2
            ;;
        --judge)
            JUDGED=${2:-}
            [[ -f $JUDGED && -r $JUDGED ]] || die "--judge needs a measurements file"
            shift 2
            ;;
        -h | --help) sed -n '2,/^set/ { /^#/ s/^# \{0,1\}//p }' "$0" && exit ;;
        *) die "unknown option $1: see --help" ;;
    esac
done

# shellcheck source-path=SCRIPTDIR source=support/checks.sh
source "$APUS_ROOT/Integration/support/checks.sh"
# shellcheck source-path=SCRIPTDIR source=support/soak_figures.sh
source "$APUS_ROOT/Integration/support/soak_figures.sh"
if [[ -n $JUDGED ]]; then
    judge "$JUDGED"
    summarize
    exit
fi

require_packages "${APUS_PEER_PACKAGES[@]}" python3-websockets
build_apus
# shellcheck source-path=SCRIPTDIR source=support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=support/cluster.sh
source "$SUPPORT/cluster.sh"
# shellcheck source-path=SCRIPTDIR source=support/tls.sh
source "$SUPPORT/tls.sh"
# shellcheck source-path=SCRIPTDIR source=support/datagrams.sh
source "$SUPPORT/datagrams.sh"
require_packages "${DNS_PACKAGES[@]}"
# shellcheck source-path=SCRIPTDIR source=support/soak_load.sh
source "$SUPPORT/soak_load.sh"
# shellcheck source-path=SCRIPTDIR source=support/soak_events.sh
source "$SUPPORT/soak_events.sh"

# A round has four load phases, each starting with disruptions, and a pause in which idle connections and sessions expire.
ROUNDS=$((MINUTES < 10 ? 2 : MINUTES / 5))
ROUND_SECONDS=$((MINUTES * 60 / ROUNDS))
REST_SECONDS=$((ROUND_SECONDS < 100 ? 20 : ROUND_SECONDS / 5))
PART_SECONDS=$(((ROUND_SECONDS - REST_SECONDS) / 4))

prepare() {
    # shellcheck disable=SC2016,SC2034 # the variable is nginx's, and the text is for write_backend_configuration
    BACKEND_LINES='location = /flaky { if ($request_id ~ "^[0-5]") { return 503; } return 200 "ok"; }
        location = /broken { return 444; }'
    mkdir -p "$WORK/www/download" "$WORK/www/upload"
    head --bytes 4194304 /dev/urandom >"$WORK/www/download/medium"
    printf '%s\n' 'check.example A' 'who.example TXT' >"$WORK/queries"
    make_key
    make_certificate soak
    start_backend first
    FIRST_PORT=$PORT
    start_backend second
    SECOND_PORT=$PORT
    start_backend third
    THIRD=$STARTED THIRD_PORT=$PORT
    start_resolver soak
    RESOLVER_PORT=$PORT SOCKETS_PORT=$(free_port) CLOSED_PORT=$(free_port)
    start websockets /usr/bin/python3 "$SUPPORT/websocket_peer.py" serve "$SOCKETS_PORT"
    WEB=$(free_port) SECURE=$(free_port) STREAM=$(free_port) DNS=$(free_port) TALK=$(free_port) MORE=$(free_port)
    GOSSIP=$(free_port) MATE_GOSSIP=$(free_port)
    write_soaked_node 0
    start_node soak "$WORK/soak.yaml"
    NODE=$STARTED
    write_mate
    start_mate
}

# Runs one load phase of a round: load_node NUMBER SECONDS
load_node() {
    local end=$((SECONDS + $2))
    start_steady "$2"
    disturb "$1"
    if (($1 % 2 == 1)); then
        served "WebSockets" talk_by_websockets "ws://127.0.0.1:$WEB/socket"
    else
        served "WebSockets over TLS" talk_by_websockets "wss://127.0.0.1:$SECURE/socket" "$WORK/tls.pem"
    fi
    take_turns $end
    finish_steady
}

# Waits for the end of round $1, and records the node's memory, descriptors and threads.
rest_and_measure() {
    local memory count_of_descriptors count_of_threads end=$((BEGUN + $1 * ROUND_SECONDS - 5))
    if ((SECONDS < end)); then sleep $((end - SECONDS)); fi
    is_alive "$NODE" || die "the node has died: $(tail -n 5 "$WORK/soak.log")"
    read -r memory count_of_descriptors count_of_threads < <(measure "$NODE")
    printf '%d %d %d %d\n' $(((SECONDS - BEGUN) / 60)) "$memory" "$count_of_descriptors" "$count_of_threads" >>"$FIGURES"
    printf '%4d min: %6d KiB, %3d descriptors, %2d threads; %s ticks of CPU time; not served so far: %s\n' \
        $(((SECONDS - BEGUN) / 60)) "$memory" "$count_of_descriptors" "$count_of_threads" "$(cpu_ticks "$NODE")" "$(sum_of "${MISSED[@]}")"
}

sum_of() {
    local sum=0 number
    for number in "$@"; do sum=$((sum + number)); done
    echo "$sum"
}

FIGURES=$APUS_ROOT/.build-soak/$(date +%Y-%m-%d-%H%M%S)
mkdir -p "${FIGURES%/*}"
echo "# minutes, KiB of memory, descriptors, threads" >"$FIGURES"
prepare
log "$MINUTES minutes of load on $("$APUS" --version), process $NODE; figures: $FIGURES"
BEGUN=$SECONDS
for ((round = 1; round <= ROUNDS; round++)); do
    for part in 1 2 3 4; do load_node "$part" "$PART_SECONDS"; done
    rest_and_measure "$round"
done

judge "$FIGURES"
# Some requests may fail: those that a killed backend was serving, and those that a busy machine delays.
for kind in "${!SERVED[@]}"; do
    expect "$kind: ${SERVED[$kind]} served, ${MISSED[$kind]} failed" test "${SERVED[$kind]}" -gt $((MISSED[$kind] * 20))
done
if [[ -s $WORK/missed ]]; then
    echo "Most recent failures:"
    tail -n 20 "$WORK/missed"
fi
terminate "$NODE" 25
expect "the node exits cleanly (status $EXIT_STATUS)" test "$EXIT_STATUS" = 0
summarize
