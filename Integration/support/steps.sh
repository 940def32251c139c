# shellcheck shell=bash
# Runs timed steps and prints a summary at the end; source it after lib.sh.
#
#   step NAME COMMAND...              runs a step; later steps run even if it fails
#   needed_step NAME COMMAND...       runs a step in this shell; a failure ends the run
#   background_step NAME COMMAND...   starts a step once fewer than APUS_JOBS are running; prints its output when it ends
#   wait_for_steps                    waits for all background steps
#   end_steps                         waits likewise, then exits with 1 if a step has failed
#
# A step that exits with APUS_SKIPPED counts as skipped, which fails the run only if APUS_NO_SKIPS is set.

APUS_JOBS=${APUS_JOBS:-3}
SUMMARY=()
FAILED=()
SKIPPED=()
# The names of the running background steps, by process ID.
declare -A RUNNING=()
# A directory with the output of each step.
OUTPUTS=$(mktemp -d "${TMPDIR:-/tmp}/apus-steps.XXXXXX")
trap 'report $?' EXIT
trap 'exit 130' INT TERM

# Prints the path of a step's output: output_of NAME
output_of() {
    printf '%s\n' "$OUTPUTS/${1//\//-}"
}

# Stops the remaining steps and prints the summary. Failures are repeated, since a CI log may keep only its end: report STATUS
report() {
    local name process
    for process in "${!RUNNING[@]}"; do kill -TERM -- "-$process" 2>/dev/null || true; done
    for name in "${FAILED[@]}"; do
        printf '\nfailures of: %s\n' "$name"
        failures "$(output_of "$name")" | cut --bytes=-500
    done
    rm -rf "$OUTPUTS"
    printf '%s\n' '' "${SUMMARY[@]}"
    for name in "${SKIPPED[@]}"; do printf 'WARNING: SKIPPED, NOT TESTED: %s\n' "$name"; done
    if (($1 != 0)); then printf 'FAILED: %s\n' "${FAILED[@]:-no step (status $1)}"; fi
    printf 'steps: %d passed, %d failed, %d skipped\n' \
        "$(printf '%s\n' "${SUMMARY[@]}" | grep --count '^ok')" "${#FAILED[@]}" "${#SKIPPED[@]}"
}

# Prints the lines of a step's output that report failed checks, each with the lines before it, or else errors, or else its last lines.
failures() {
    grep --text --max-count=10 --before-context=3 --extended-regexp '^FAILED|^ +[0-9]+ x |✘.* Test .* recorded an issue' "$1" ||
        grep --text --max-count=25 'error:' "$1" || tail -n 10 "$1"
}

# Prints the CPU seconds of a process's finished children. Containers and servers that outlive their parent are not included.
child_cpu_seconds() {
    sed 's/.*) //' "/proc/$1/stat" | awk -v ticks="$(getconf CLK_TCK)" '{ print int(($14 + $15) / ticks) }'
}

# Runs a command until its first error, and stores its exit status, elapsed time and CPU time: run_step NAME COMMAND...
run_step() (
    local begin=$SECONDS process=$BASHPID
    # Bash ignores `set -e` in a command that is part of a condition, so `||` cannot capture the status.
    set +e
    (
        set -e
        "${@:2}"
    )
    echo "$? $((SECONDS - begin)) $(child_cpu_seconds "$process")" >"$(output_of "$1").result"
)

# Adds a finished step to the summary. A step without a result was killed: record_step NAME
record_step() {
    local status=1 seconds=0 cpu=0 word
    read -r status seconds cpu <"$(output_of "$1").result" || true
    case $status in
        0) word=ok ;;
        "$APUS_SKIPPED") word=SKIPPED SKIPPED+=("$1") ;;
        *) word=FAILED FAILED+=("$1") ;;
    esac
    SUMMARY+=("$(printf '%-7s %5d s %5d s CPU  %s' "$word" "$seconds" "$cpu" "$1")")
    log "${SUMMARY[-1]}"
}

step() {
    log "step: $1"
    # Unlike a pipeline, this does not wait for processes that the step leaves running.
    run_step "$@" > >(tee "$(output_of "$1")") 2>&1
    record_step "$1"
}

needed_step() {
    local begin=$SECONDS cpu
    cpu=$(child_cpu_seconds $$)
    log "step: $1"
    FAILED+=("$1")
    "${@:2}" > >(tee "$(output_of "$1")") 2>&1
    unset 'FAILED[-1]'
    echo "0 $((SECONDS - begin)) $(($(child_cpu_seconds $$) - cpu))" >"$(output_of "$1").result"
    record_step "$1"
}

background_step() {
    wait_until_running $((APUS_JOBS - 1))
    log "started: $1"
    # Job control gives the step its own process group, and keeps Bash from making it ignore SIGINT.
    set -m
    APUS_TIMEOUT_FACTOR=5 run_step "$@" >"$(output_of "$1")" 2>&1 </dev/null &
    set +m
    RUNNING[$!]=$1
}

# Collects finished background steps until at most COUNT are left: wait_until_running COUNT
wait_until_running() {
    local process
    while ((${#RUNNING[@]} > $1)); do
        sleep 0.5
        for process in "${!RUNNING[@]}"; do
            if [[ -d /proc/$process ]]; then continue; fi
            log "output of: ${RUNNING[$process]}"
            cat "$(output_of "${RUNNING[$process]}")"
            record_step "${RUNNING[$process]}"
            unset "RUNNING[$process]"
        done
    done
}

wait_for_steps() {
    wait_until_running 0
}

end_steps() {
    wait_for_steps
    if [[ -n ${APUS_NO_SKIPS:-} ]]; then FAILED+=("${SKIPPED[@]}"); fi
    if ((${#FAILED[@]} > 0)); then exit 1; fi
}
