# shellcheck shell=bash
# Runs steps one after the other, each timed, and sums them up at the end; source it after lib.sh.

SUMMARY=()
FAILED=()
# A folder with the output of each step, by its name.
OUTPUTS=$(mktemp -d "${TMPDIR:-/tmp}/apus-steps.XXXXXX")
trap 'report $?' EXIT

# The file with the output of a step, whose name may have a slash: output_of NAME
output_of() {
    printf '%s\n' "$OUTPUTS/${1//\//-}"
}

# Prints the summary, and before it the failures of each failed step once more: of a long output only the end may be kept.
report() {
    local name
    if (($1 != 0)); then
        for name in "${FAILED[@]}"; do
            printf '\nfailures of: %s\n' "$name"
            failures "$(output_of "$name")" | cut --bytes=-500
        done
        echo
    fi
    rm -rf "$OUTPUTS"
    if ((${#SUMMARY[@]} > 0)); then printf '%s\n' "${SUMMARY[@]}"; fi
    if (($1 != 0)); then printf 'FAILED: %s\n' "${FAILED[@]:-no step (status $1)}"; fi
}

# Prints the lines of a step's output that report failed checks, or else errors, or else its last lines.
failures() {
    grep --text --max-count=25 --extended-regexp '^FAILED|^ +[0-9]+ x |✘.* Test .* recorded an issue' "$1" ||
        grep --text --max-count=25 'error:' "$1" || tail -n 10 "$1"
}

# Runs one step. The others come all the same when it fails, so that one run tells of all that is wrong: step NAME COMMAND...
step() {
    local begin=$SECONDS status
    log "step: $1"
    # A function that is called in a condition would go on after an error in it. What a step leaves running must not hold up the
    # end, so nobody waits for the end of the output.
    set +e
    (
        set -e
        "${@:2}"
    ) > >(tee "$(output_of "$1")") 2>&1
    status=$?
    set -e
    end_step "$status" "$((SECONDS - begin))" "$1"
}

# The same for a step that those behind it cannot do without: it runs in this shell, and a failure ends the run.
needed_step() {
    local begin=$SECONDS
    log "step: $1"
    FAILED+=("$1")
    "${@:2}" > >(tee "$(output_of "$1")") 2>&1
    unset 'FAILED[-1]'
    end_step 0 "$((SECONDS - begin))" "$1"
}

# end_step STATUS SECONDS NAME
end_step() {
    local word=ok
    if (($1 != 0)); then word=FAILED FAILED+=("$3"); fi
    SUMMARY+=("$(printf '%-6s %5d s  %s' "$word" "$2" "$3")")
    log "${SUMMARY[-1]}"
}

# Ends the script: with 1 when a step has failed.
end_steps() {
    if ((${#FAILED[@]} > 0)); then exit 1; fi
    log "all steps passed"
}
