# shellcheck shell=bash
# The Docker engine, and containers that are hosts: systemd is PID 1 in them. Source it after lib.sh.
#
#   start_engine                   starts the engine where none runs
#   HOST_IMAGE=$(require_host_image)
#   start_host NAME [OPTIONS...]   boots a host; more options of `docker run` may follow the name
#   on_host NAME COMMAND...        runs a command there
#   write_on_host NAME FILE        writes a file there, from standard input
#   end_containers                 removes the hosts, stops the engine that start_engine started: call it in the end
# shellcheck source-path=SCRIPTDIR source=host-image.sh
source "$(dirname "${BASH_SOURCE[0]}")/host-image.sh"

# The options that systemd needs as PID 1 of a container. They demand less than --privileged, which some machines do not support.
HOST_OPTIONS=(
    --cap-add SYS_ADMIN --cap-add NET_ADMIN
    --security-opt seccomp=unconfined --security-opt apparmor=unconfined
    --tmpfs /run --tmpfs /run/lock
    --sysctl net.ipv6.conf.all.disable_ipv6=0
    --stop-signal SIGRTMIN+3
)
# The label of the containers that this process starts.
HOST_OWNER=apus.owner=$$
ENGINE_PID=''
ENGINE_SERVICE=''

docker() {
    as_root "$(type -P docker)" "$@"
}

# Keeps an engine from another source, such as docker-ce, which apt would remove to install docker.io.
require_docker() {
    type -P dockerd >/dev/null || require_packages docker.io
    require_packages iptables
}

engine_answers() {
    docker info >/dev/null 2>&1
}

# skip_without_engine REASON
skip_without_engine() {
    printf 'SKIPPED, NOTHING WAS TESTED: no Docker engine can start on this machine: %s\n' "$1" >&2
    exit "$APUS_SKIPPED"
}

# Starts the Docker engine where none runs, by systemd or, where that is not PID 1, by hand. Its log goes to the file $1.
start_engine() {
    local log_file=${1:-/dev/null}
    require_docker
    if engine_answers; then return; fi
    log "starting the Docker engine"
    if [[ -d /run/systemd/system ]]; then
        as_root systemctl start docker.service || skip_without_engine "docker.service has failed"
        ENGINE_SERVICE=docker.service
    else
        as_root setsid dockerd --pidfile /run/apus-dockerd.pid >"$log_file" 2>&1 </dev/null &
    fi
    wait_until 60 engine_answers || skip_without_engine "$(tail -n 3 "$log_file")"
    if [[ -z $ENGINE_SERVICE ]]; then ENGINE_PID=$(as_root cat /run/apus-dockerd.pid); fi
}

# The engine keeps running if another script uses it by now.
stop_engine() {
    [[ -n $ENGINE_PID$ENGINE_SERVICE && -z $(docker ps --quiet) ]] || return 0
    if [[ -n $ENGINE_SERVICE ]]; then
        as_root systemctl stop docker.socket docker.service
    else
        as_root kill -TERM "$ENGINE_PID" || true
        wait_until 30 engine_is_over || log "the Docker engine does not end"
    fi
    ENGINE_PID='' ENGINE_SERVICE=''
}

engine_is_over() {
    ! is_alive "$ENGINE_PID"
}

# The container of host $1.
container_of() {
    printf 'apus-%s-%s\n' "$$" "$1"
}

# Boots a host from HOST_IMAGE and waits until systemd has started all. start_host NAME [OPTIONS...]
start_host() {
    local name=$1
    shift
    docker run --detach --name "$(container_of "$name")" --hostname "$name" --label "$HOST_OWNER" \
        "${HOST_OPTIONS[@]}" "$@" "$HOST_IMAGE" >/dev/null || die "the container $name does not start"
    if ! wait_until 60 host_is_up "$name"; then
        docker logs "$(container_of "$name")" 2>&1 | tail -n 20 >&2
        on_host "$name" systemctl --no-pager list-units --failed >&2 || true
        die "systemd does not come up in the container $name: $(on_host "$name" systemctl is-system-running)"
    fi
}

host_is_up() {
    [[ $(on_host "$1" systemctl is-system-running) == running ]]
}

# on_host NAME COMMAND...
on_host() {
    local name=$1
    shift
    docker exec "$(container_of "$name")" "$@"
}

write_on_host() {
    docker exec --interactive "$(container_of "$1")" sh -c 'cat >"$1"' sh "$2"
}

remove_host() {
    docker rm --force --volumes "$(container_of "$1")" >/dev/null
}

# Removes what this process started and nothing else.
end_containers() {
    local containers
    engine_answers || return 0
    mapfile -t containers < <(docker ps --all --quiet --filter "label=$HOST_OWNER")
    if ((${#containers[@]} > 0)); then docker rm --force --volumes "${containers[@]}" >/dev/null || true; fi
    stop_engine
}
