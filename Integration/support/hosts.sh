# shellcheck shell=bash
# Whole Debians on this machine without a container engine: each is a folder in namespaces of its own, and systemd is its first
# process. Source it after servers.sh; needs root.
#
#   make_debian SUITE              a Debian in the folder DEBIANS/SUITE; one that was made before is used again
#   start_host NAME SUITE          boots a host from it, whose changes go with the host
#   on_host NAME COMMAND...        runs a command there
#   connect_hosts NAME ADDRESS...  a network between hosts, of which each gets an address
#   end_hosts                      ends all: call it in the end

# What a Debian has here beside its smallest set: what an installation of Debian has, what Apus needs, and what checks run there.
DEBIAN_PACKAGES=(
    systemd systemd-sysv dbus sudo wget ca-certificates logrotate iproute2 procps
    libc-ares2 libgcc-s1 libgnutls30 libisal2 libnettle8 libnghttp2-14 libpcre2-8-0 libstdc++6 libsystemd0 libyaml-0-2 libzstd1 zlib1g
    apache2-utils curl jq nginx openssl python3 wrk
)
DEBIAN_MIRROR=${APUS_DEBIAN_MIRROR:-http://deb.debian.org/debian}
DEBIANS=${TMPDIR:-/tmp}/apus-debians-$(cat "${BASH_SOURCE[0]}" | sha256sum | cut -c 1-12)
CGROUPS=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/mounts)

make_debian() {
    local folder=$DEBIANS/$1
    (
        mkdir -p "$DEBIANS"
        # Of two scripts at a time one makes it, the other waits.
        exec 9>"$folder.lock"
        flock 9
        if [[ -e $folder ]]; then exit; fi
        rm -rf --one-file-system "$folder.new"
        # mmdebstrap passes a descriptor to dash, which accepts only numbers below 10. The caller may hold sockets there.
        exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&-
        unshare --mount --propagation private mmdebstrap --quiet --variant=apt --include="${DEBIAN_PACKAGES[*]}" \
            --dpkgopt=force-unsafe-io --aptopt='Acquire::Languages "none"' "$1" "$folder.new" "$DEBIAN_MIRROR" 9>&-
        # There is no way to the mirror from a host, and nothing is to start by itself.
        rm -f "$folder.new"/etc/apt/sources.list "$folder.new"/etc/apt/sources.list.d/*
        systemctl --root="$folder.new" --quiet disable nginx.service
        systemctl --root="$folder.new" --quiet mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
            e2scrub_all.timer fstrim.timer console-getty.service
        : >"$folder.new/etc/machine-id"
        mv "$folder.new" "$folder"
    )
}

start_host() {
    local root=$WORK/hosts/$1
    mkdir -p "$root" "$CGROUPS/apus-$$-$1"
    setsid bash -c 'echo "$$" >"$1/cgroup.procs"; exec unshare --mount --uts --ipc --pid --net --cgroup --fork --kill-child \
        --propagation private bash -eu "${@:2}"' boot "$CGROUPS/apus-$$-$1" "$SUPPORT/boot-folder" "$DEBIANS/$2" "$root" "$1" \
        >"$WORK/$1.boot" 2>&1 </dev/null &
    GROUPS_STARTED+=("$!")
    wait_until 20 save_first_process "$1" "$root.pid" || die "the host $1 does not start: $(<"$WORK/$1.boot")"
    wait_until 60 host_is_up "$1" || die "systemd does not come up on $1: $(on_host "$1" systemctl list-units --failed)"
}

save_first_process() { first_process "$1" >"$2"; }

# The id that systemd of a host has on this machine.
first_process() {
    local process
    while read -r process; do
        if [[ $(readlink "/proc/$process/exe") == */systemd && $(awk '/^NSpid/ { print $NF }' "/proc/$process/status") == 1 ]]; then
            echo "$process"
            return
        fi
    done < <(find "$CGROUPS/apus-$$-$1" -name cgroup.procs -exec cat {} + 2>/dev/null)
    return 1
}

host_is_up() {
    [[ $(on_host "$1" systemctl is-system-running) == running ]]
}

on_host() {
    nsenter --target "$(<"$WORK/hosts/$1.pid")" --mount --uts --ipc --net --pid --cgroup --root \
        env --ignore-environment --chdir=/root HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:2}"
}

connect_hosts() {
    local one=$1 other=$3
    ip link add apus0 netns "$(<"$WORK/hosts/$one.pid")" type veth peer name apus0 netns "$(<"$WORK/hosts/$other.pid")"
    while (($# > 0)); do
        on_host "$1" ip address add "$2" dev apus0
        on_host "$1" ip link set apus0 up
        shift 2
    done
}

end_hosts() {
    local file
    for file in "$WORK"/hosts/*.pid; do
        if [[ -e $file ]]; then kill -KILL "$(<"$file")" || true; fi
    done
    wait_until 10 are_over || true
    find "$CGROUPS" -depth -type d -path "*/apus-$$-*" -exec rmdir {} + 2>/dev/null || true
}

are_over() {
    [[ -z $(find "$CGROUPS" -path "*/apus-$$-*" -name cgroup.procs -exec cat {} + 2>/dev/null) ]]
}
