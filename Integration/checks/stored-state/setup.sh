# shellcheck shell=bash
# Shared by check.sh and record.sh. Restarts the calling script in a private network namespace: stored files contain the URLs of the
# ACME server and the OIDC provider, and on the host their ports may belong to another process by now.

# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

if [[ -z ${APUS_IN_NAMESPACE:-} ]]; then
    # shellcheck disable=SC2153 # the script that sources this file sets PACKAGES
    require_packages iproute2 mount openssl python3 util-linux "${PACKAGES[@]}"
    build_apus
    namespaces=(--net)
    if ((EUID != 0)); then namespaces+=(--map-root-user); fi
    exec env APUS="$APUS" APUS_IN_NAMESPACE=1 unshare "${namespaces[@]}" "$BASH" "$0" "$@"
fi
ip link set lo up
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
