# shellcheck shell=bash
# Runs programs of another Debian on this host; source it after hosts.sh, whose make_debian has to make that Debian first.

# Prints the words that run a program with the libraries of its Debian, one a line: command_of_debian SUITE PATH
command_of_debian() {
    local libraries
    libraries=$DEBIANS/$1/usr/lib/$(uname -m)-linux-gnu
    printf '%s\n' "$libraries"/ld-linux-*.so.? --library-path "$libraries" "$DEBIANS/$1$2"
}

# run_of_debian SUITE PATH ARGUMENT...
run_of_debian() {
    local words
    mapfile -t words < <(command_of_debian "$1" "$2")
    "${words[@]}" "${@:3}"
}
