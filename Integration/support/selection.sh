# shellcheck shell=bash
# Lists a script's steps, and selects them by name or group; source it after lib.sh.
#
#   select_steps [--list | NAME...]   lists the steps and exits, or selects the named steps and groups; default: all
#   run_selected_steps                runs them, and exits with 1 if one has failed; source steps.sh between the two calls
#
# The script defines two functions:
#
#   each_step FUNCTION        calls FUNCTION GROUPS NAME RUNNER COMMAND... for each step, in order. GROUPS is a comma-separated list,
#                             and RUNNER is a function such as those of steps.sh
#   prerequisites GROUP NAME  prints the names of the steps that a step needs; GROUP is its first group

list_step() {
    printf '%-18s %s\n' "$1" "$2"
}

is_selected() {
    local name
    for name in ${1//,/ } "$2"; do
        if [[ -z $SELECTED || " $SELECTED " == *" $name "* ]]; then return 0; fi
    done
    return 1
}

select_prerequisites() {
    if is_selected "$@"; then SELECTED+=" $(prerequisites "${1%%,*}" "$2" | xargs)"; fi
}

run_if_selected() {
    if is_selected "$@"; then "$3" "$2" "${@:4}"; fi
}

select_steps() {
    local name
    SELECTED=$*
    if [[ $SELECTED == --list ]]; then each_step list_step && exit; fi
    for name in "$@"; do
        [[ " $(each_step list_step | tr , ' ' | xargs) " == *" $name "* ]] || die "no step or group is named $name; $0 --list shows them"
    done
    if [[ -n $SELECTED ]]; then each_step select_prerequisites; fi
}

run_selected_steps() {
    each_step run_if_selected
    end_steps
}
