#!/usr/bin/env bash
# Ages two nodes with small stacks and every stateful feature (apus.yaml) by 25 days of a fake clock. Each day brings thousands of
# requests of every kind, failures and rejections included (bursts.py), as well as logins, purges, overrides, bans, reloads, rollouts and
# changing backends and members (events.py). The check fails if a node's stack, heap, descriptors, threads, state directory or idle CPU
# time keep growing (samples.py), or if the final drain and stop under load lose a request. Needs root or user namespaces.
#
# It sees these timers fire: the expiry of overrides, bans, sticky table keys and OIDC sessions; token refreshes; idle timeouts of tunnels
# and TCP connections; blocklist and JWKS refreshes; ACME renewals, retries and renewal information; daily warnings about a certificate
# that expires; the removal of departed members after a day; the grace period of differing limits; and the renewals, denials and
# removal of on-demand names.
#
# It cannot reach:
#   - Timers longer than the run: tombstones of overrides and the split cookie (a year), saturated uptimes (49.7 days), and the removal
#     of an on-demand certificate (30 days after its expiry).
#   - Timers that need a lasting fault: ACME's Retry-After and stalled orders, expired CRLs, held DNS results, log reminders, address
#     families, keep-alive suspension, QUIC's MTU fallback, and a single_active pool's pause, its stop, the expiry of its stored hosts,
#     and its counting of removed servers and forgotten hosts.
#   - Timers that run without a visible effect here: TLS ticket keys, QUIC address tokens, ban escalation, the watch of a rollout,
#     the search for deleted admin token files, the grace periods of an address that has left the host and of a removed pool's
#     overrides, the gradual close of a drained backend's connections, and the expiry of the probes that the default notice follows.
#   - The hour for which a crash is listed, which checks/crashes covers.
#   - Kubernetes, Docker and systemd; kernel timers and file times, which stay real.
#   - Small leaks per tick, since a clock step runs each periodic job only once. Integration/soak.sh finds those.
#
#   APUS       the program to check; default: built from this repository
#   APUS_KEEP  set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
# shellcheck source-path=SCRIPTDIR source=setup.sh
source "$(dirname "${BASH_SOURCE[0]}")/setup.sh"

enter_namespace "$@"
age_nodes aging
