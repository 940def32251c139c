#!/usr/bin/env bash
# Runs the commands in the README and the manual verbatim, against nodes with the documented configurations. A private network namespace
# and private system directories keep port 80, 10.0.1.10 and /etc/apus available. Needs root.
#
#   APUS         the program to check; default: built from this repository
#   APUS_KEEP    set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

# shellcheck source-path=SCRIPTDIR source=../../support/manual.sh
source "$APUS_ROOT/Integration/support/manual.sh"

if [[ ${1:-} != --inside ]]; then
    require_packages binutils curl iproute2 jq nginx openssl pebble python3 util-linux
    build_apus
fi
enter_own_network "${BASH_SOURCE[0]}" "$@"
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/authority.sh
source "$SUPPORT/authority.sh"
# shellcheck source-path=SCRIPTDIR source=references.sh
source "$APUS_ROOT/Integration/checks/manual/references.sh"

# Runs a documented command and writes its output to WORK/output: typed PAGE COMMAND-PREFIX [EXTRA-OPTIONS]
typed() {
    find_command "$1" "$2"
    if (($# > 2)); then COMMAND="${COMMAND%%#*} $3"; fi
    if bash -c "$COMMAND" >"$WORK/output" 2>"$WORK/errors"; then
        pass "$1: $2"
    else
        fail "$1: $COMMAND: $(tail -n 3 "$WORK/errors")"
    fi
}

output_has() {
    grep --quiet --extended-regexp -- "$1" "$WORK/output"
}

check_first_configuration() {
    local node
    example README.md yaml >apus.yaml
    typed README.md 'apus check apus.yaml'
    expect "apus check accepts the configuration" output_has '^apus.yaml: OK'
    typed docs/routing.md 'apus explain '
    expect "apus explain shows the pool" output_has 'forward to pool api'
    find_command README.md 'apus run apus.yaml'
    start readme bash -c "exec $COMMAND"
    node=$STARTED
    expect "the README's node starts" wait_until 20 apus pools
    expect_status "the node serves the default pool" 200 http://127.0.0.1:8080/tiny
    expect_status "the node serves the api pool" 200 http://127.0.0.1:8080/api/tiny
    check_owner_access
    check_problems
    terminate "$node" 30
    expect "the node exits cleanly (status $EXIT_STATUS)" test "$EXIT_STATUS" = 0
    find_command README.md 'apus run --listen'
    start one-line bash -c "exec $COMMAND"
    expect "the README's command line serves" wait_until 20 curl --silent --fail http://127.0.0.1:8080/tiny
    expect "it lacks the backend that was added to the previous node" not bash -c 'apus pools | grep :9003'
    terminate "$STARTED" 30
}

status_begins_with() {
    [[ $(apus status) == $1* ]]
}

check_problems() {
    echo 'unknown: key' >>apus.yaml
    expect "a reload is rejected" not apus reload
    expect "apus status leads with the rejected reload" status_begins_with 'warning: * rejected the last reload*unknown'
    example README.md yaml | sed -e /health_check/d -e 's/:800\([12]\)/:900\1/g' >apus.yaml
    expect "a reload is applied" apus reload
    expect "apus status no longer lists the rejected one" wait_until 20 status_begins_with Node
    expect_status "a request to backends that refuse connections fails" 502 http://127.0.0.1:8080/tiny
    expect "apus status leads with the failures" wait_until 20 status_begins_with 'error: *web*connection refused'
}

check_owner_access() {
    local command
    install "$APUS" /run/apus-for-all
    for command in 'explain http://localhost:8080/' 'tail --seconds 1' 'backend add web 127.0.0.1:9003'; do
        expect "the node's user can run apus $command" bash -c "apus $command"
        setpriv --reuid 65534 bash -c "/run/apus-for-all $command" >"$WORK/output" 2>&1 || true
        expect "another user cannot: $(<"$WORK/output")" output_has 'requires a Unix socket or a token'
    done
}

check_log_directory() {
    rmdir /var/log/apus
    { example README.md yaml && echo 'log: {access: /var/log/apus/access.log}'; } >logged.yaml
    apus check logged.yaml >"$WORK/output" 2>&1
    expect "apus check warns of a missing log directory" output_has \
        'cannot write to /var/log/apus/access.log: No such file or directory; name a file'
    mkdir /var/log/apus
}

check_imports() {
    local program file
    for program in nginx haproxy; do
        file=/etc/nginx/nginx.conf
        if [[ $program == haproxy ]]; then file=/etc/haproxy/haproxy.cfg; fi
        example "docs/coming-from-$program.md" "$program" >"$file"
        typed "docs/coming-from-$program.md" "apus import $file"
        typed "docs/coming-from-$program.md" 'apus check apus.yaml'
    done
    cp /etc/nginx/nginx.conf nginx.conf
    typed README.md 'apus import nginx.conf'
}

# Compares the documented error response with the actual one.
check_error() {
    local node shown
    cat >error.yaml <<YAML
listeners: {web: {address: "127.0.0.1:8080", routes: [{match: {path: /tiny}, pool: web}]}}
pools: {web: {backends: ["127.0.0.1:8001"]}}
YAML
    start error apus run error.yaml
    node=$STARTED
    wait_until 20 apus status || die "the node did not start: $(tail -n 3 "$WORK/error.log")"
    shown=$(example docs/responses.md console)
    bash -c "$(sed -n 's/^\$ //p' <<<"$shown")" >"$WORK/output" 2>/dev/null || true
    expect "docs/responses.md shows the actual error response: $(<"$WORK/output")" \
        test "$(jq 'del(.time)' "$WORK/output")" = "$(sed 1d <<<"$shown" | jq 'del(.time)')"
    kill_group "$node"
}

# Starts a node with the example in docs/backends.md plus the settings that the packaged configuration adds.
start_site() {
    {
        example docs/backends.md yaml
        echo 'health: {address: "0.0.0.0:9902"}'
        echo 'admin: {address: "unix:/run/apus/admin.sock"}'
        echo 'log: {access: /var/log/apus/access.log}'
    } >site.yaml
    start site apus run site.yaml
    SITE=$STARTED
    readiness=$(sed -nE 's/.*(curl --fail[^\x60]*).*/\1/p' "$APUS_ROOT/docs/clusters.md")
    expect "keepalived's check in docs/clusters.md succeeds: $readiness" wait_until 20 bash -c "$readiness"
}

check_backends() {
    typed docs/backends.md 'apus backend add'
    expect "the new backend serves" wait_until 10 bash -c 'apus pools | grep "10.0.1.12:8000.* up"'
    typed docs/backends.md 'apus backend remove'
    expect "the removed backend is no longer listed" wait_until 10 bash -c '! apus pools | grep 10.0.1.10:8000'
    typed docs/https.md 'apus certificates '
}

check_domains() {
    mkdir domains
    cat >domains.yaml <<YAML
node: {name: domains, state_directory: $PWD/domains}
admin: {address: "unix:$PWD/domains.sock"}
certificates: {acme_server: {url: "https://127.0.0.1:1/directory"}, on_demand: {ask: "http://127.0.0.1:1/allowed"}}
listeners: {web: {address: "127.0.0.1:0", tls: {on_demand: true}, routes: [{respond: {status: 404}}]}}
YAML
    start domains apus run domains.yaml
    wait_until 20 apus status --admin "unix:$PWD/domains.sock" || die "the node with on-demand certificates does not start"
    typed docs/https.md 'apus certificates --state' "--admin unix:$PWD/domains.sock"
    kill_group "$STARTED"
}

is_logged() {
    grep --quiet malformed_request /var/log/apus/access.log
}

has_traffic() {
    curl --silent http://127.0.0.1/tiny
    bash -c "$COMMAND" | jq --exit-status '.traffic.requests_per_second > 0'
}

check_observing() {
    expect_status "the site serves" 200 http://127.0.0.1/tiny
    printf 'GET / HTTP/1.1\r\n\r\n' | ADDRESS=127.0.0.1:80 raw_request >/dev/null
    expect "a bad request is logged" wait_until 10 is_logged
    typed docs/observing.md "jq --compact-output 'select(.reason)"
    expect "the jq filter finds the bad request: $(<"$WORK/output")" output_has '"status":400,"reason":"malformed_request"'
    typed docs/observing.md "jq --compact-output 'select(.total_ms"
    find_command docs/observing.md 'curl --silent --unix-socket'
    expect "the cluster statistics show traffic" wait_until 20 has_traffic
    typed docs/observing.md 'curl --silent --unix-socket'
    example docs/observing.md json >"$WORK/shown.json"
    expect "docs/observing.md shows the actual JSON keys: $(jq --compact-output . "$WORK/output")" \
        test "$(jq '.traffic | keys' "$WORK/output")" = "$(jq '.traffic | keys' "$WORK/shown.json")"
    find_command docs/observing.md 'apus dashboard '
    check_page "$COMMAND"
    find_command docs/observing.md 'ssh '
    check_page "${COMMAND#*example.com sudo }"
}

# Checks that the link printed by a command opens the dashboard: check_page COMMAND
check_page() {
    local link
    rm -f "$WORK/page.log"
    start page env --unset=DISPLAY bash -c "exec $1"
    wait_until 10 grep --quiet http: "$WORK/page.log" || die "no link was printed by: $1"
    link=$(grep --only-matching 'http:[^ ]*' "$WORK/page.log" | head -n 1)
    expect_status "the link from '${1%%  *}' opens the dashboard" 200 --location --cookie-jar "$WORK/jar" "$link"
    kill_group "$STARTED"
}

is_tailed() {
    curl --silent http://127.0.0.1:8080/api/tiny
    grep --quiet /api/tiny "$WORK/tail.log"
}

check_backtrace() {
    printf '%s\n' 'listeners: {web: {address: "127.0.0.1:0", routes: [{respond: {status: 200}}]}}' \
        "node: {state_directory: $WORK/user}" "admin: {address: 'unix:$WORK/crashed.sock'}" >crashed.yaml
    start_node crashed crashed.yaml prlimit --core=0
    kill -ABRT "$STARTED"
    wait "$STARTED" 2>/dev/null || true
    printf '#!/bin/sh\ncat %q\n' "$WORK/crashed.log" >"$WORK/bin/journalctl"
    chmod +x "$WORK/bin/journalctl"
    typed docs/errors.md journalctl
    expect "the backtrace names a function" output_has '^[^?]+ at '
}

check_tail() {
    local node
    cat >tail.yaml <<YAML
listeners: {web: {address: "127.0.0.1:8080", pool: api}}
pools: {api: {backends: ["127.0.0.1:1"]}}
admin: {address: "unix:/run/apus/admin.sock"}
YAML
    start tailed apus run tail.yaml
    node=$STARTED
    wait_until 20 apus status || die "the node did not start: $(tail -n 3 "$WORK/tailed.log")"
    find_command docs/bans.md 'apus tail '
    start tail bash -c "exec $COMMAND"
    expect "docs/bans.md: apus tail shows a request that fails" wait_until 10 is_tailed
    kill_group "$STARTED"
    typed docs/bans.md 'apus top ' --once
    kill_group "$node"
}

check_bans() {
    typed docs/bans.md 'apus ban 192.0.2.7 '
    typed docs/bans.md 'apus ban 192.0.2.8 '
    typed docs/bans.md 'apus unban '
    typed docs/bans.md 'apus bans '
    expect "apus bans lists the network" output_has '198\.51\.100\.0/24.*scraping'
    expect "apus bans omits the unbanned address" not output_has '192\.0\.2\.7'
}

# Runs one host with the two files in docs/rollouts.md. checks/rollouts/check.sh covers the watch period.
check_rollouts() {
    local node watch='--watch 1s --requests 0'
    apus keygen >/etc/apus/cluster.key
    apus keygen >rollout.token
    chmod 600 /etc/apus/cluster.key rollout.token
    example docs/rollouts.md yaml |
        sed -e "s|^rollout: true|rollout: {token_file: $PWD/rollout.token}|" \
            -e 's|^admin: {address: \(.*\)}|admin: {address: [\1, "127.0.0.1:9901"]}|' >host.yaml
    awk '/^```yaml$/ { inside = ++count == 2; next } /^```$/ { inside = 0 } inside' "$APUS_ROOT/docs/rollouts.md" >site.yaml
    start host apus run host.yaml
    node=$STARTED
    wait_until 20 apus rollout list || die "the node did not start: $(tail -n 3 "$WORK/host.log")"
    typed docs/rollouts.md 'apus rollout site.yaml --note' "$watch"
    expect_status "the shared site serves" 200 http://127.0.0.1/tiny
    typed docs/rollouts.md 'apus rollout list'
    expect "apus rollout list shows the note" output_has capacity
    typed docs/rollouts.md 'apus rollout diff'
    sed --in-place s/10.0.1.10/10.0.1.11/ site.yaml
    typed docs/rollouts.md 'apus rollout site.yaml --admin' "$watch"
    typed docs/rollouts.md 'apus rollout back'
    expect "the first backend is back" wait_until 10 bash -c 'apus pools | grep 10.0.1.10:8000'
    check_omitted_host "$watch"
    kill_group "$node"
}

# Adds a host that rejects every revision, because the first host has taken its port.
check_omitted_host() {
    mkdir lb-3
    cat >lb-3.yaml <<YAML
node: {name: lb-3, host: lb-3, state_directory: $PWD/lb-3}
cluster: {address: "127.0.0.1:7947", join: ["127.0.0.1:7946"], key_file: /etc/apus/cluster.key}
admin: {address: "unix:/run/apus/lb-3.sock"}
rollout: true
YAML
    start lb-3 apus run lb-3.yaml
    expect "a second host joins" wait_until 20 bash -c 'apus rollout list | grep "lb-3.*no shared revision"'
    expect "that host rejects a rollout" not bash -c "apus rollout site.yaml $1"
    typed docs/rollouts.md 'apus node drain --host' '--admin unix:/run/apus/lb-3.sock'
    typed docs/rollouts.md 'apus rollout site.yaml --without' "$1"
    kill_group "$STARTED"
}

check_passwords() {
    local command
    command=$(sed -nE 's/.*(apus passwd alice [^\x60]*).*/\1/p' "$APUS_ROOT/docs/access.md")
    expect "docs/access.md: $command" bash -c "$command <<<'a password'"
    expect "the file has the user" grep --quiet '^alice:' /etc/apus/users
}

# Whether a documented command is run by another check or is exempt. The comments give the check or the reason.
is_run_elsewhere() {
    case $1 in
        # Integration/check.sh
        *Integration/demo.sh* | *Integration/test.sh* | *Integration/simulate.sh* | *Packaging/build-deb.sh*) ;;
        'swift build '* | *'swift test '*) ;;
        # Integration/checks/repository/check.sh
        'sudo wget '*/apus.sources* | 'sudo apt update && sudo apt install apus'* | 'git tag '* | *Packaging/release.sh*) ;;
        # Integration/checks/first-day/check.sh
        'sudo /usr/libexec/apus/'* | 'apus import /etc/nginx/'* | *'apus members '*) ;;
        'sudo cp apus.yaml '* | 'sudo runuser '* | 'curl --silent --include '* | 'diff old new') ;;
        # Integration/checks/install/check.sh
        'sudo apt install '* | 'sudo systemctl '* ) ;;
        # Integration/checks/acme/check.sh
        'apus certificates renew '* | 'apus certificates shop.example.com '*) ;;
        # Integration/checks/image/check.sh
        'cd Packaging/container' | *Packaging/container/build.sh* | 'docker run '* | 'docker compose '* | 'kubectl '*) ;;
        # Integration/checks/kubernetes/check.sh
        'helm install apus '*) ;;
        # The environment of Integration/compose.sh, which its scenarios cover; a test compares names and ports.
        *Integration/compose.sh* | 'curl http://127.0.0.1:'* | 'xdg-open '* | 'docker '* | 'docker-compose '*) ;;
        # The compose scenario host-lifecycle.
        'sudo apus node drain --host '* | 'sudo apus node undrain --host'*) ;;
        # .github/workflows/long.yaml
        *Integration/docker.sh*) ;;
        # The long checks, and the command that runs them.
        *Integration/check.sh* | *Integration/checks/upgrade/check.sh* | *Integration/soak.sh*) ;;
        # Measurements, which take too long.
        *Integration/bench* | *Integration/checks/limits/check.sh* | *Integration/checks/kubernetes/check.sh*) ;;
        # Steps of the group `extended`, documented with their measurement options.
        *Integration/checks/openid/check.sh* | *Integration/checks/bans/check.sh*) ;;
        *) return 1 ;;
    esac
}

check_all_are_run() {
    local line
    for line in "${COMMANDS[@]}"; do
        # Integration/checks/tutorial, Integration/checks/deploys and the compose scenario several-hosts run these whole pages.
        case ${line%%:*} in docs/getting-started.md | docs/deploying.md | docs/several-hosts.md) continue ;; esac
        if [[ $'\n'$(printf '%s\n' "${RUN[@]}")$'\n' == *$'\n'"$line"$'\n'* ]] || is_run_elsewhere "${line#*: }"; then continue; fi
        fail "no check runs the command in $line"
    done
}

replace_system_folders
mkdir -p /etc/nginx /etc/haproxy
printf '%s\n' '10.0.1.20 spare.example.com' '127.0.0.1 lb-1.example.com' >>/etc/hosts
BACKEND_HOSTS=(127.0.0.1 10.0.1.10 10.0.1.11 10.0.1.12 10.0.1.20)
BACKEND_LINES='listen 127.0.0.1:8001; listen 127.0.0.1:8002; listen 127.0.0.1:8003;'
# shellcheck disable=SC2016 # a variable of nginx
BACKEND_LINES+=' location = /allowed { if ($arg_domain = shop.example.net) { return 200; } return 403; }'
start_backend backends 8000
cd "$WORK/user"
check_first_configuration
check_log_directory
check_imports
check_error
check_tail
check_rollouts
start_site
check_backends
check_domains
check_observing
check_bans
check_passwords
check_backtrace
kill_group "$SITE"
check_references
check_all_are_run
summarize
