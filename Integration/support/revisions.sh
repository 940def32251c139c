# shellcheck shell=bash
# Earlier revisions of this repository, each in a clone below .build-revisions that is kept; source it after lib.sh.

# shellcheck disable=SC2034 # for the scripts that source this file
PREVIOUS_RELEASE=b9b92cc13

# Sets CLONE to the clone of a revision: clone_revision REVISION
clone_revision() {
    local commit
    commit=$(git -C "$APUS_ROOT" rev-parse --verify --quiet "$1^{commit}") || die "git knows no commit $1 here"
    CLONE=$APUS_ROOT/.build-revisions/$commit
    if [[ ! -e $CLONE/Packaging ]]; then
        rm -rf "$CLONE"
        git clone --quiet --shared --no-checkout "$APUS_ROOT" "$CLONE"
        git -C "$CLONE" checkout --quiet --detach "$commit"
    fi
}

# Builds a revision as it builds itself, and sets APUS_OLD to the program; one that is set already is taken as it is.
build_revision() {
    if [[ -n ${APUS_OLD:-} ]]; then return; fi
    clone_revision "$1"
    APUS_OLD=$CLONE/program
    if [[ -x $APUS_OLD ]]; then return; fi
    log "building $1 in $CLONE"
    # shellcheck disable=SC2016 # the other shell expands it
    env --unset=APUS "$BASH" -c 'set -e; source "$1/Integration/lib.sh"; build_apus; ln -s "$APUS" "$1/program"' - "$CLONE"
}
