// Options behind `server` and `bind`.

extension HAProxyTable {
    /// An option of a line.
    struct Option {
        /// Whether a value follows it.
        var hasValue = false
        var rule: Rule
    }

    private static let own = "Apus has no such setting, and chooses this itself"
    private static let sessions = "handshakes are as Mozilla recommends them, and sessions are resumed"
    private static let header = "the PROXY header has what send_proxy: v2 writes, and no more"
    private static let offered = "clients of a listener for requests may speak HTTP/2 and HTTP/1.1"

    /// Those of `server` and `default-server`.
    static let server = options(
        [
            ("weight maxconn backup disabled port inter rise fall slowstart cookie", true, .structure),
            (
                "verify ca-file crt sni verifyhost alpn proto on-marked-down observe error-limit resolvers", true,
                .structure
            ),
            ("check ssl send-proxy send-proxy-v2 check-ssl", false, .structure),
            ("send-proxy-v2-ssl send-proxy-v2-ssl-cn", false, .changed(header)),
            ("check-send-proxy", false, .unneeded("checks begin as other connections do")),
            ("fastinter downinter addr", true, .structure),
            ("check-sni check-alpn check-proto", true, .changed("checks connect as requests do")),
            ("ssl-min-ver", true, .with(["TLSv1.2"], .unneeded(sessions), else: .changed(mozilla))),
            ("npn ssl-max-ver curves sigalgs client-sigalgs ciphers ciphersuites", true, .changed(mozilla)),
            (
                "force-sslv3 force-tlsv10 force-tlsv11 force-tlsv12 force-tlsv13 no-tlsv12 no-tlsv13 renegotiate no-renegotiate",
                false,
                .changed(mozilla)
            ),
            (
                "ssl-reuse tls-tickets allow-0rtt no-ssl-reuse no-sslv3 no-tlsv10 no-tlsv11 no-tls-tickets",
                false, .unneeded(sessions)
            ),
            (
                "id init-addr log-proto max-reuse pool-max-conn pool-purge-delay pool-low-conn tcp-ut ws", true,
                .unneeded(own)
            ),
            ("enabled stick tfo", false, .unneeded(own)),
            ("log-bufsize pool-conn-name check-pool-conn-name shard idle-ping guid cc", true, .changed(own)),
            ("check-reuse-pool", false, .changed("checks use no connection of requests")),
            ("resolve-prefer resolve-net resolve-opts", true, .changed("all addresses of a name are backends")),
            ("init-state", true, .changed("the first check decides")),
            ("hash-key", true, .changed("keys are spread over the backends in Apus's own way")),
            ("non-stick", false, .changed("clients stay with this backend as with the others")),
            ("strict-maxconn", false, .changed("max_connections counts no idle connections")),
            (
                "proxy-v2-options set-proxy-v2-tlv-fmt", true,
                .missing(header)
            ),
            ("minconn maxqueue", true, .missing("write max_connections and queue.limit")),
            ("on-error on-marked-up", true, .missing("checks and passive_health decide")),
            ("crl-file", true, .missing("Apus asks no lists of revoked certificates for backends")),
            ("source", true, .missing("the system chooses the address that backends see")),
            ("interface usesrc namespace", true, .missing("the system chooses the address that backends see")),
            ("redir", true, .missing("write a route with redirect")),
            ("track", true, .missing("write a health_check for the pool")),
            ("socks4", true, .missing("Apus connects to backends itself")), ("check-via-socks4", false, .structure),
            ("agent-check", false, .missing("Apus asks no agents: let them set weights by the admin API")),
            ("agent-port agent-addr agent-inter agent-send", true, .structure),
        ],
        flags: ["backup", "disabled"]
    )

    /// Those of `bind`.
    static let bind = options(
        [
            ("crt crt-list default-crt ca-file verify crl-file ssl-min-ver maxconn", true, .structure),
            ("ssl accept-proxy strict-sni force-tlsv13 no-tlsv12 v6only", false, .structure),
            ("ca-verify-file", true, .changed("clients' certificates are verified by ca-file, or else by this file")),
            ("alpn", true, .with(["h2,http/1.1"], .unneeded(offered), else: .changed(offered))),
            ("no-alpn", false, .changed(offered)), ("npn proto", true, .changed(offered)),
            ("ssl-max-ver ciphers ciphersuites curves ecdhe client-sigalgs sigalgs", true, .changed(mozilla)),
            ("force-sslv3 force-tlsv10 force-tlsv11 force-tlsv12 no-tlsv13", false, .changed(mozilla)),
            ("ocsp-update", true, .missing("handshakes have no answer of an OCSP responder")),
            ("tls-ticket-keys", true, .unneeded(sessions)),
            (
                "allow-0rtt no-sslv3 no-tlsv10 no-tlsv11 no-tls-tickets prefer-client-ciphers no-ca-names",
                false, .unneeded(sessions)
            ),
            (
                "name process thread backlog id level mss nice severity-output tcp-ut expose-fd shards", true,
                .unneeded(own)
            ),
            ("tfo defer-accept v4v6", false, .unneeded(own)),
            ("guid guid-prefix cc idle-ping label quic-cc-algo quic-socket", true, .changed(own)),
            ("ktls quic-force-retry", false, .changed(own)),
            ("no-strict-sni", false, .changed("only strict-sni on this line makes a listener refuse unknown names")),
            ("gid group uid user mode", true, .missing(socketFile)),
            ("tcp-md5sig", true, .refused("Apus checks no signatures of packets")),
            ("interface namespace", true, .refused("write the address of that interface")),
            (
                "ca-ignore-err crt-ignore-err", true,
                .missing("whoever has a certificate that does not count is turned away")
            ),
            ("accept-netscaler-cip", true, .missing("have the front send a PROXY header")),
            ("ca-sign-file ca-sign-pass", true, .missing("Apus signs no certificates")),
            ("generate-certificates transparent", false, .missing("Apus is no transparent proxy")),
        ],
        flags: []
    )

    private static func options(_ rows: [(String, Bool, Rule)], flags: Set<String>) -> [String: Option] {
        var options: [String: Option] = [:]
        for (names, hasValue, rule) in rows {
            for name in names.split(separator: " ").map(String.init) {
                options[name] = Option(hasValue: hasValue && !flags.contains(name), rule: rule)
            }
        }
        return options
    }
}
