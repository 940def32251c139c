#!/usr/bin/env bash
# Lists and runs the steps in checks/list.sh. Most need root. Prints each step's elapsed and CPU time, and fails if a step has failed.
#
#   Integration/check.sh                  lists each step with its groups and its purpose
#   Integration/check.sh NAME...          runs the named steps and groups, with the builds that they need
#   Integration/check.sh --list NAME...   lists the steps that would run
#
# Each step is in `ci`, which a change must pass, in `extended`, which GitHub also runs for each change, or in `long`. A release must pass
# `ci` and `release`, which covers `extended` and a part of `long`.
#
#   APUS               the program to check; default: built from this repository
#   APUS_DEB           its package, for the long checks; default: built from APUS
#   APUS_OLD           the program of the previous release; default: built from this repository's history
#   APUS_GATEWAY_API   a checkout of Gateway API, without which gateways:conformance fails; see checks/gateways/check.sh
#   APUS_JOBS          the number of steps that run in parallel; default 4, one of which is the debug build
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# Paths may be relative to the caller's directory.
for name in APUS APUS_DEB APUS_OLD APUS_GATEWAY_API; do
    if [[ -n ${!name:-} ]]; then export "$name=$(realpath --canonicalize-missing "${!name}")"; fi
done
cd "$APUS_ROOT"
APUS_JOBS=${APUS_JOBS:-4}
# shellcheck source-path=SCRIPTDIR source=checks/list.sh
source "$APUS_ROOT/Integration/checks/list.sh"

# The names of all steps, of all groups, and of the selected steps and groups. Each name has a space on both sides.
STEP_NAMES=' '
GROUP_NAMES=' '
SELECTED=' '

# each_step calls the next five functions with NAME GROUPS RUNNER PURPOSE COMMAND...
collect_names() {
    STEP_NAMES+="$1 "
    GROUP_NAMES+="${2//,/ } "
}

is_selected() {
    local name
    for name in "$1" ${2//,/ }; do
        if [[ $SELECTED == *" $name "* ]]; then return 0; fi
    done
    return 1
}

select_prerequisites() {
    if is_selected "$@"; then SELECTED+="$(prerequisites "$1" "$2" | xargs) "; fi
}

list_if_selected() {
    if is_selected "$@"; then printf '%-22s %-25s %s\n' "$1" "$2" "$4"; fi
}

run_if_selected() {
    if is_selected "$@"; then "$3" "$1" "${@:5}"; fi
}

each_step collect_names
for directory in Integration/checks/*/; do
    name=$(basename "$directory")
    [[ $STEP_NAMES == *" $name "* ]] || die "no step runs $directory: add one named $name to Integration/checks/list.sh"
done

case ${1---list} in
    --help | -h) exec sed -n '2,/^set -e/s/^# \{0,1\}//p' Integration/check.sh ;;
    --list) LISTS=yes NAMES=("${@:2}") ;;
    *) LISTS='' NAMES=("$@") ;;
esac
if ((${#NAMES[@]} == 0)); then NAMES=(ci extended long); fi
for name in "${NAMES[@]}"; do
    [[ -n $name && $STEP_NAMES${GROUP_NAMES# } == *" $name "* ]] || die "no step or group is named $name; Integration/check.sh lists them"
    SELECTED+="$name "
done
each_step select_prerequisites
if [[ -n $LISTS ]]; then
    each_step list_if_selected
    exit
fi

# shellcheck source-path=SCRIPTDIR source=support/steps.sh
source "$APUS_ROOT/Integration/support/steps.sh"
# shellcheck source-path=SCRIPTDIR source=checks/tasks.sh
source "$APUS_ROOT/Integration/checks/tasks.sh"
needed_step dependencies require_build_tools
each_step run_if_selected
end_steps
