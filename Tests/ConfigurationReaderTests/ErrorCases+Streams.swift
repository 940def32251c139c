extension ErrorMessageTests {
    /// A listener with `protocol: tcp` that has these lines; the first is the file's line 8.
    private static func listener(_ lines: String...) -> String {
        Sample.pools + "listeners:\n  db:\n    address: 0.0.0.0:5432\n    protocol: tcp\n"
            + lines.map { "    \($0)\n" }.joined()
    }

    static let streams: [ErrorCase] = [
        ErrorCase(listener(), "6:5", "listeners.db: must have either 'pool' or 'routes'"),
        ErrorCase(
            listener("pool: api", "limits: {body_size: 1MiB}"),
            "9:13",
            "listeners.db.limits: applies only to listeners with protocol: http; remove it"
        ),
        ErrorCase(
            listener("pool: api", "trusted_proxies: [10.0.0.0/8]"),
            "9:22",
            "listeners.db.trusted_proxies: applies only to listeners with protocol: http; remove it"
        ),
        ErrorCase(
            listener("pool: api", "timeouts: {body: 1s}"),
            "9:16",
            "listeners.db.timeouts.body: unknown key; known keys are head, idle"
        ),
        ErrorCase(
            listener("pool: api", "tls: {certificates: [/a.pem], hsts: {}}"),
            "9:10",
            "listeners.db.tls: 'hsts' applies only to HTTP listeners; remove it"
        ),
        ErrorCase(
            listener("pool: api", "routes: [{pool: api}]"),
            "8:11",
            "listeners.db.pool: 'pool' and 'routes' are mutually exclusive; move the pool into a final route"
        ),
        ErrorCase(
            listener("routes:", "- pool: api", "- match: {sni: a.example}", "  pool: api"),
            "10:7",
            """
            listeners.db.routes[1]: never matches, because listeners.db.routes[0] matches every connection; move that \
            route to the end
            """
        ),
        ErrorCase(
            listener("routes:", "- match: {host: a.example}", "  pool: api"),
            "9:15",
            "listeners.db.routes[0].match.host: unknown key; known keys are sni, alpn, tls, client, pools_down"
        ),
        ErrorCase(
            listener("routes:", "- match: {alpn: h 2}", "  pool: api"),
            "9:21",
            #"listeners.db.routes[0].match.alpn: must be a protocol such as h2 or http/1.1, got "h 2""#
        ),
        ErrorCase(
            listener("routes:", "- match: {sni: a.example}"),
            "9:7",
            "listeners.db.routes[0].pool: required key is missing; the route's target"
        ),
        ErrorCase(Sample.pool("on_down: drop"), "8:14", "pools.api.on_down: must be keep or close, got drop"),
        ErrorCase(
            Sample.pool("health_check: {type: tcp, send: PING}"),
            "8:37",
            "pools.api.health_check.send: requires 'expect', the response of a healthy backend"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: grpc, expect: PONG}", "protocol: h2"),
            "8:40",
            "pools.api.health_check.expect: applies only to checks of type http, tcp and udp; "
                + "remove it or change 'type'"
        ),
        ErrorCase(
            Sample.backends("backends: [unix:/run/app.sock]", "health_check: {port: 8081}"),
            "8:19",
            #"pools.api.health_check: "unix:/run/app.sock" is a Unix socket; remove 'port'"#
        ),
    ]
}
