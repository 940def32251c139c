// HAProxy keywords that need no equivalent, grouped by reason.

extension HAProxyKeywordTable {
    private static let processManagementReason = "systemd and Apus manage processes, users and runtime files"
    private static let bufferSizingReason = "Apus grows its buffers and tables as needed"
    private static let kernelIOReason = "only tunes kernel I/O"
    private static let idleConnectionReason = "only affects when idle connections are closed"
    private static let loggingReason = "the access log records every request in full"
    private static let stickCounterReason = "stick table counters are imported with the rules that use them"
    private static let statsPageReason = "Apus has no HAProxy stats page"
    private static let healthCheckReason = "does not affect the health check request"

    static let unneededKeywordRules: [String: DirectiveImportRule] = Dictionary(
        uniqueKeysWithValues: unneededKeywordsByReason.flatMap { reason, names in
            names.split(separator: "\n").flatMap { $0.split(separator: ",") }.map {
                (String($0.trimmingPrefix(" ")), DirectiveImportRule.unneeded(reason))
            }
        }
    )

    private static let unneededKeywordsByReason: [(String, String)] = [
        (
            processManagementReason,
            """
            daemon, user, group, uid, gid, chroot, pidfile, nbthread, cpu-map, master-worker, node
            description, ulimit-n, strict-limits, zero-warning, localpeer, quiet, set-dumpable
            external-check, insecure-fork-wanted, insecure-setuid-wanted, server-state-file
            server-state-file-name, server-state-base, thread-groups, thread-group
            bind-process, busy-polling, noepoll, nokqueue, noevports, nopoll, nosplice, nogetaddrinfo, noreuseport
            mworker-max-reloads, set-var, set-var-fmt, close-spread-time, expose-experimental-directives
            numa-cpu-mapping, no-memory-trimming, id, enabled, declare, pp2-never-send-local
            """
        ),
        (bufferSizingReason, "backlog, fullconn, max-keep-alive-queue, max-session-srv-conns"),
        (
            kernelIOReason,
            """
            option splice-auto, option splice-request, option splice-response, option tcp-smart-accept
            option nolinger, option tcp-smart-connect, option tcpka, option clitcpka, option srvtcpka
            option http-no-delay, clitcpka-cnt, clitcpka-intvl, srvtcpka-cnt
            srvtcpka-intvl, http-request set-nice, http-response set-nice, tcp-response inspect-delay
            """
        ),
        (
            idleConnectionReason,
            """
            option http-keep-alive
            option http-pretend-keepalive, option idle-close-on-response
            option http-use-proxy-header, option independent-streams, timeout client-fin
            timeout server-fin, option http-ignore-probes
            """
        ),
        (
            loggingReason,
            """
            log-send-hostname, option dontlognull
            option log-health-checks, option log-separate-errors, option logasap, option contstats
            option socket-stats
            """
        ),
        (
            stickCounterReason,
            """
            http-request sc-inc-gpc, http-request sc-inc-gpc0, http-request sc-inc-gpc1, http-request sc-set-gpt0
            http-response track-sc0, http-response sc-inc-gpc0, http-request unset-var, http-response set-var
            http-request set-var-fmt, http-response set-var-fmt, http-after-response set-var-fmt
            http-response track-sc, http-response unset-var, http-after-response set-var
            http-after-response unset-var
            """
        ),
        (
            statsPageReason,
            """
            stats socket, stats timeout, stats hide-version, stats refresh, stats realm, stats auth, stats admin
            stats show-node, stats show-legends, stats show-desc, stats show-modules, stats maxconn
            stats bind-process, stats http-request, stats scope
            """
        ),
        (
            healthCheckReason,
            """
            http-check comment, tcp-check comment, http-check set-var, tcp-check set-var, http-check unset-var
            tcp-check unset-var, spread-checks
            """
        ),
        ("Apus retries failed connections on another backend", "option redispatch"),
        ("Apus reads requests only after the TLS handshake", "http-request wait-for-handshake"),
        (
            "apus check reports rules that have no effect",
            "http-request strict-mode, http-response strict-mode, http-after-response strict-mode"
        ),
    ]
}
