# shellcheck shell=bash
# Starts and ends the servers that checks and benchmarks use; source it after lib.sh. Sets WORK, a private folder that
# goes away at the end together with every process started here.

WORK=$(mktemp -d "${TMPDIR:-/tmp}/apus.XXXXXX")
# Keeps nodes without a state_directory from creating /var/lib/apus.
export XDG_STATE_HOME=$WORK/state-home
# shellcheck disable=SC2034 # for the scripts that source this file
SUPPORT=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
GROUPS_STARTED=()
# The addresses at which backends listen, of which the first one is asked whether they are up; and further lines for their nginx.
BACKEND_HOSTS=(127.0.0.1)
BACKEND_LINES=''
# shellcheck source-path=SCRIPTDIR source=ports.sh
source "$SUPPORT/ports.sh"
trap end_all EXIT
trap 'exit 130' INT TERM

# Starts a command in a process group of its own; its output goes to WORK/NAME.log, its id to STARTED.
# start NAME COMMAND...
start() {
    local name=$1
    shift
    # The child empties the log only when it gets to run. Until then the caller would read the lines of an earlier command.
    : >"$WORK/$name.log"
    setsid "$@" >"$WORK/$name.log" 2>&1 </dev/null &
    STARTED=$!
    GROUPS_STARTED+=("$STARTED")
}

# Ends whole process groups at once, as a power cut would.
kill_group() {
    kill -KILL -- "-$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
}

end_all() {
    local status=${1:-$?} group
    trap - EXIT INT TERM
    for group in ${GROUPS_STARTED[@]+"${GROUPS_STARTED[@]}"}; do kill_group "$group"; done
    if [[ -n ${APUS_KEEP:-} ]]; then
        log "kept: $WORK"
    else
        rm -rf "$WORK"
    fi
    exit "$status"
}

# Starts an nginx that serves WORK/www and takes uploads; sets STARTED and PORT. The kernel chooses the port when none
# is given. start_backend NAME [PORT [COMMAND-PREFIX...]]
start_backend() {
    local name=$1 wanted=${2:-} attempt
    shift $(($# < 2 ? $# : 2))
    mkdir -p "$WORK/www" "$WORK/$name"
    for attempt in 1 2 3 4 5; do
        PORT=${wanted:-$(free_port)}
        write_backend_configuration "$name" "$PORT"
        start "$name" "$@" nginx -e "$WORK/$name/error.log" -c "$WORK/$name/nginx.conf"
        # Another process may have taken the port in between, so the answer must come from this server.
        if wait_until 5 answers_as "$name" "$PORT" "$STARTED"; then return; fi
        kill_group "$STARTED"
        log "$name did not come up on port $PORT (try $attempt): $(tail -n 1 "$WORK/$name/error.log" 2>/dev/null)"
    done
    die "$name does not start"
}

answers_as() {
    is_alive "$3" && [[ $(curl --silent --max-time 2 "http://127.0.0.1:$2/whoami") == "$1" ]]
}

write_backend_configuration() {
    local name=$1 port=$2 user=''
    # Workers of a root master must be able to use the private folder.
    if [[ $(id -u) -eq 0 ]]; then user='user root;'; fi
    cat >"$WORK/$name/nginx.conf" <<CONF
$user
daemon off;
worker_processes 1;
pid $WORK/$name/pid;
error_log $WORK/$name/error.log warn;
events { worker_connections 16384; }
http {
    access_log off;
    server_tokens off;
    sendfile on;
    keepalive_requests ${APUS_BACKEND_KEEPALIVE_REQUESTS:-1000};
    client_max_body_size 0;
    client_body_temp_path $WORK/$name/body;
    proxy_temp_path $WORK/$name/proxy;
    fastcgi_temp_path $WORK/$name/fastcgi;
    uwsgi_temp_path $WORK/$name/uwsgi;
    scgi_temp_path $WORK/$name/scgi;
    default_type text/plain;
    server {
        $(printf "listen %s:$port backlog=4096; " "${BACKEND_HOSTS[@]}")
        root $WORK/www;
        location = /small { return 200 "A swift stays in the air for ten months.\n"; }
        location = /tiny { return 200 "ok"; }
        location = /api/tiny { return 200 "ok"; }
        location = /whoami { return 200 "$name"; }
        location = /health { return 200 "ok\n"; }
        set \$forwarded "\$http_x_forwarded_for|\$http_x_forwarded_proto|\$http_x_forwarded_host";
        location = /fields { return 200 "\$forwarded|\$http_x_real_ip\n"; }
        location = /missing { return 404 "no such thing\n"; }
        location /upload/ { dav_methods PUT; create_full_put_path on; }
        $BACKEND_LINES
    }
}
CONF
}

# Starts a node and waits until it is ready; sets STARTED, and NODE_ADDRESS to where its listener `web` listens. The
# configuration must put the admin API at unix:WORK/NAME.sock. start_node NAME CONFIGURATION [COMMAND-PREFIX...]
start_node() {
    local name=$1 configuration=$2
    shift 2
    start "$name" "$@" "$APUS" run --config "$configuration"
    if ! wait_until 20 is_ready "$name"; then
        tail -n 20 "$WORK/$name.log" >&2
        die "node $name did not become ready"
    fi
    NODE_ADDRESS=$(listener_address "$name" web)
    [[ -n $NODE_ADDRESS ]] || die "node $name names no listener web in /v1/status: $(admin "$name" /v1/status)"
}

# Starts chromedriver, by which support/browser.py drives Chromium; sets DRIVER, its port.
start_driver() {
    local port
    port=$(free_port)
    start driver chromedriver --port="$port"
    wait_until 10 curl --silent --fail --output /dev/null "http://127.0.0.1:$port/status" || die "chromedriver does not start"
    DRIVER=$port
}

# GETs a path of a node's admin API.
admin() {
    curl --silent --show-error --fail --max-time "$((5 * APUS_TIMEOUT_FACTOR))" --unix-socket "$WORK/$1.sock" "http://admin$2"
}

is_ready() {
    admin "$1" /readyz
}

# The sum of a metric's samples whose line matches: metric NODE PATTERN
metric() {
    admin "$1" /metrics | awk -v pattern="^$2" '$0 ~ pattern { sum += $2 } END { print sum + 0 }'
}

# metric_exceeds NODE PATTERN VALUE
metric_exceeds() {
    (($(metric "$1" "$2") > $3))
}

# Waits until a counter has grown by more than COUNT, and exits if it does not: wait_for_increase NODE PATTERN COUNT
wait_for_increase() {
    wait_until 30 metric_exceeds "$1" "$2" "$(($(metric "$1" "$2") + $3))" || die "$2 did not increase by more than $3 on node $1"
}

# The address that the kernel gave a listener. listener_address NODE LISTENER
listener_address() {
    admin "$1" /v1/status | jq --raw-output --arg name "$2" '.listeners[] | select(.name == $name) | .address'
}

# Prints the state of a backend as a node reports it: backend_state NODE POOL BACKEND
backend_state() {
    admin "$1" /v1/pools | jq --raw-output --arg pool "$2" --arg backend "$3" \
        '.pools[] | select(.name == $pool) | .backends[] | select(.name == $backend) | .state'
}

backend_is() {
    [[ $(backend_state "$1" "$2" "$3") == "$4" ]]
}

# Sends SIGTERM and waits for the end; sets EXIT_STATUS and TOOK (seconds). terminate PID SECONDS
# shellcheck disable=SC2034 # both are for the caller
terminate() {
    local begin=$SECONDS
    kill -TERM "$1"
    EXIT_STATUS=none
    if wait_until "$2" is_over "$1"; then
        EXIT_STATUS=0
        wait "$1" || EXIT_STATUS=$?
    fi
    TOOK=$((SECONDS - begin))
}

is_over() {
    ! is_alive "$1"
}

# Resident memory of a process in KiB.
resident() {
    awk '/^VmRSS:/ { print $2 }' "/proc/$1/status"
}

# KiB that a process and its children have written; the pages of their program files are left out, since the kernel can drop those.
written() {
    local pid
    for pid in $(with_children "$1"); do cat "/proc/$pid/smaps_rollup"; done | awk '/^Pss_Dirty:/ { sum += $2 } END { print sum }'
}

# CPU time of processes so far, in clock ticks: "USER SYSTEM". cpu_ticks PID...
cpu_ticks() {
    local pid
    for pid in "$@"; do
        # The second field, the command's name, may hold spaces: it ends at the last parenthesis.
        sed 's/.*) //' "/proc/$pid/stat"
    done | awk '{ own += $12; kernel += $13 } END { print own + 0, kernel + 0 }'
}

# A process and its children: for servers with workers.
with_children() {
    printf '%s\n' "$1"
    pgrep --parent "$1" || true
}

hold_ports
GROUPS_STARTED+=("$HOLDER")
