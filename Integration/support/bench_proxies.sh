# shellcheck shell=bash
# Starts the proxies of the benchmark, all configured for the same work; bench.sh sources it, after servers.sh. The proxies, one
# worker each, have one core; the load and the backends have another.

LOAD_CORE=1
ON_LOAD_CORE=(taskset --cpu-list "$LOAD_CORE")

# Settings that cases change:
LAYER=http    # or tcp, udp: see bench_layer4.sh
SCHEME=http   # https: clients speak TLS, and HTTP/2 if they like
HTTP3=''      # not empty: they may speak HTTP/3, too
NGINX=(nginx) # the command of that peer
GRPC=''       # not empty: clients and backends speak HTTP/2 without TLS, as gRPC does inside of a site
ROUTES=1      # the last one takes what no other matches
ACCESS_LOG='' # not empty: a line of JSON for each request, with the same fields
FOLDER=''     # not empty: a folder whose files the proxies serve themselves
COMPRESSES='' # not empty: answers are compressed for clients that take it
WORKERS=1     # threads, or nginx's processes
PROXY_CORES=0 # where they run
BACKENDS=()   # addresses
MAX_CONNECTIONS=2048

# shellcheck source-path=SCRIPTDIR source=bench_haproxy.sh
source "$SUPPORT/bench_haproxy.sh"
# shellcheck source-path=SCRIPTDIR source=bench_nginx.sh
source "$SUPPORT/bench_nginx.sh"
# shellcheck source-path=SCRIPTDIR source=bench_envoy.sh
source "$SUPPORT/bench_envoy.sh"

# Prints a text once for each backend, with the backend's number and address in place of NUMBER and ADDRESS: each_backend TEXT
each_backend() {
    local number text
    for number in "${!BACKENDS[@]}"; do
        text=${1//NUMBER/$number}
        echo "${text//ADDRESS/${BACKENDS[number]}}"
    done
}

# Starts a proxy and waits until it serves; sets STARTED and PROXY_ADDRESS. start_proxy KIND NAME
start_proxy() {
    local attempt
    for attempt in 1 2 3; do
        "start_${1//-/_}" "$2"
        if wait_until 10 serves "$STARTED" "$PROXY_ADDRESS"; then return; fi
        kill_group "$STARTED"
        log "$2 does not serve (try $attempt): $(tail -n 2 "$WORK/$2.log")"
    done
    die "$1 does not start"
}

# serves PID ADDRESS
serves() {
    is_alive "$1" || return 1
    if [[ $LAYER == udp ]]; then
        [[ -n $(dig +short +tries=1 +time=1 -p "${2##*:}" "@${2%:*}" check.example A) ]]
    else
        curl --silent --insecure --fail --max-time 2 --output /dev/null ${GRPC:+--http2-prior-knowledge} "$SCHEME://$2/tiny"
    fi
}

# start_apus NAME [COMMAND-PREFIX...]
start_apus() {
    local name=$1 access=off
    shift
    if [[ -n $ACCESS_LOG ]]; then access=$WORK/$name.access; fi
    {
        cat <<YAML
node: {name: $name, threads: $WORKERS}
admin: {address: "unix:$WORK/$name.sock"}
log: {level: info, access: $access}
YAML
        "apus_$LAYER"
    } >"$WORK/$name.yaml"
    start_node "$name" "$WORK/$name.yaml" taskset --cpu-list "$PROXY_CORES" "$@"
    PROXY_ADDRESS=$NODE_ADDRESS
}

# Starts a node without an access log, to show beside the other one what the log costs.
start_apus_unlogged() {
    ACCESS_LOG='' start_apus "$1"
}

# Starts the earlier program, to show beside the other one what has changed since.
start_earlier() {
    APUS=$APUS_OLD start_apus "$1"
}

apus_http() {
    local route secure='' compression=''
    if [[ $SCHEME == https ]]; then secure="tls: {certificates: [$CERTIFICATE]}"; fi
    if [[ -n $COMPRESSES ]]; then compression='compression: true'; fi
    cat <<YAML
listeners:
  web:
    address: 127.0.0.1:0
    $secure
    $compression
    ${HTTP3:+http3: true}
    routes:
YAML
    for ((route = 1; route < ROUTES; route++)); do
        echo "      - {match: {path_prefix: /api/section-$route}, pool: web}"
    done
    if [[ -n $FOLDER ]]; then echo "      - {files: $FOLDER}"; else echo "      - {pool: web}"; fi
    apus_pool "path: /health"
}

# apus_pool HEALTH-CHECK
apus_pool() {
    cat <<YAML
pools:
  web:
    ${GRPC:+protocol: h2}
    algorithm: least_connections
    keepalive: 64
    health_check: {$1, interval: 5s, timeout: 1s}
    backends:
$(each_backend '      - "ADDRESS"')
YAML
}

# The proxy of the nghttp2 project, which like Apus uses libnghttp2 for HTTP/2: start_nghttpx NAME
start_nghttpx() {
    local name=$1 port options=()
    port=$(free_port)
    mapfile -t options < <(each_backend '--backend=ADDRESS' | tr : ,)
    start "$name" taskset --cpu-list "$PROXY_CORES" nghttpx --conf=/dev/null --workers="$WORKERS" --no-ocsp --add-x-forwarded-for \
        --frontend="127.0.0.1,$port" "${options[@]}" "$CERTIFICATE" "$CERTIFICATE"
    PROXY_ADDRESS=127.0.0.1:$port
}
