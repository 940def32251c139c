# shellcheck shell=bash
# For the checks that need a control plane of Kubernetes; source it after lib.sh.

# Installs the programs, and starts the calling script anew in namespaces of its own, with --inside before its arguments. There it
# returns, with the programs on the PATH.
# enter_namespaces ARGUMENT...
enter_namespaces() {
    local tools=${APUS_KUBERNETES:-$APUS_ROOT/.build-kubernetes}
    if [[ ${1:-} == --inside ]]; then
        PATH=$tools/bin:$PATH
        return
    fi
    require_packages iproute2 openssl python3 util-linux
    require_program "$tools" kube-apiserver kubernetes-server=1.34 kubernetes-client=1.34 etcd=3.4 kubernetes-helm=4
    build_apus
    export APUS
    # When the first process of these namespaces ends, the kernel ends all others.
    exec unshare --net --pid --fork --mount-proc --kill-child "$BASH" "$0" --inside "$@"
}
