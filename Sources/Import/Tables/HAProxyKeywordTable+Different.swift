// HAProxy keywords that are not imported, or that behave differently.

extension HAProxyKeywordTable {
    private static let code = "scripting is not supported"
    private static let bodies = "Apus forwards bodies unchanged"
    private static let errors = "clients get the default or backend error pages; set error_pages"
    private static let connection = "Apus health checks only open a connection"
    private static let responses = "set response_rules for the routes"
    private static let cache = "Apus has no cache: keep one behind it, such as nginx or Varnish"
    private static let names = "list the backends in a pool; their names are re-resolved"

    private static let environment = "set the variables referenced as ${env:…} in the environment of Apus"
    private static let packets = "packet marking is not supported"
    private static let head = "headers are limited to 32KiB: set limits.header_size for the listener"
    private static let fieldNames = "the case of header names is not adjusted"
    static let socketFile =
        "only the Apus user can connect to the Unix socket: use a systemd socket unit to allow others"
    static let mozilla = "Mozilla's intermediate profile is used; set tls.ciphers and tls.minimum_version to change it"

    /// The rule for TLS options.
    ///
    /// Those that only require TLS 1.2, and those in `besides`, need no action.
    private static func versions(besides: Set<String>) -> DirectiveRule {
        let usual = besides.union(["ssl-min-ver", "TLSv1.2", "no-sslv3", "no-tlsv10", "no-tlsv11", "no-tls-tickets"])
        return .byArguments {
            $0.allSatisfy(usual.contains) ? .unneeded("TLS 1.2 and 1.3 are enabled") : .changed(mozilla)
        }
    }

    private static let connect = DirectiveRule.byArguments { words in
        let advice = "health checks use the pool's connection settings"
        return words.isEmpty ? .unneeded(advice) : .changed(advice)
    }

    static let differences: [String: DirectiveRule] = [
        "nbproc": .changed("Apus runs one thread per core; start more instances for more processes"),
        "debug": .changed("set log.level: debug"), "limited-quic": .changed(ValueConversion.http3Advice),
        "log-steps": .changed("the access log has one line for each request, at its end"),
        "prealloc-fd": .changed("Apus does not preallocate file descriptors"),
        "option forceclose": .changed("Apus keeps connections alive between requests"),
        "option http-use-htx": .changed("the HTTP parser is not configurable"),
        "redispatch": .changed("failed connections are always retried on another backend"),
        "unique-id-header": .handled, "unique-id-format": .changed("Apus generates random request IDs"),
        "errorfiles": .missing(errors), "errorloc": .missing(errors), "errorloc302": .missing(errors),
        "errorloc303": .missing(errors), "http-error": .missing(errors),
        "filter": .byArguments { words in
            // SPOE filters may make access decisions.
            ["spoe"].contains(words.first)
                ? .refused("SPOE is not supported: set forward_auth, or handle this in the backend")
                : words.first == "trace"
                    ? .unneeded("it only writes to a log")
                    : words.first == "compression"
                        ? .unneeded("the compression setting is sufficient") : .missing(bodies)
        },
        "lua-load": .missing(code), "lua-load-per-thread": .missing(code), "lua-prepend-path": .missing(code),
        "log-format": .missing("set log.access.format; json includes every field"),
        "error-log-format": .unneeded("the access log has errors, too"),
        "option httpslog": .missing("set log.access; it includes TLS details"),
        "option mysql-check": .changed(connection), "option pgsql-check": .changed(connection),
        "option smtpchk": .changed(connection), "option ldap-check": .changed(connection),
        "option spop-check": .changed(connection), "option external-check": .changed(connection),
        "option ssl-hello-chk": .changed(connection),
        "http-check connect": connect, "tcp-check connect": connect,
        "http-check disable-on-404": .changed("a backend that returns 404 is marked down, not drained"),
        "option transparent": .missing("Apus connects from its own address"),
        "option http_proxy": .missing("Apus is not a forward proxy"),
        "option checkcache": .missing("responses with cookies are forwarded even if cacheable"),
        "option accept-invalid-http-request": .changed("Apus rejects invalid requests with 400"),
        "option accept-unsafe-violations-in-http-request": .changed("Apus rejects invalid requests with 400"),
        "option accept-invalid-http-response": .changed("invalid responses become 502"),
        "option accept-unsafe-violations-in-http-response": .changed("invalid responses become 502"),
        "source": .missing("Apus lets the kernel choose the source address"),
        "dispatch": .missing("list the backends in a pool"), "disabled": .missing("remove the disabled section and import again"),
        "email-alert": .missing("alert on apus_backend_up in Prometheus"),
        "rate-limit": .missing("set rate_limit for the listener"),
        "force-persist": .missing("in Apus, a drained backend keeps its sticky clients"),
        "ignore-persist": .missing("add a pool without 'sticky' for these routes"),
        "use-fcgi-app": .missing("only HTTP backends are supported"),
        "http-request set-method": .missing("Apus forwards the request method unchanged"),
        "http-request cache-use": .missing(cache), "http-response cache-store": .missing(cache),
        "http-request set-dst": .missing(names), "http-request set-dst-port": .missing(names),
        "http-request do-resolve": .missing(names),
        "http-request set-timeout": .missing("set 'timeouts' for the route"),
        "http-request early-hint": .missing("backends may send 103 themselves"),
        "http-request set-priority-class": .missing("queued requests are served in arrival order"),
        "http-request set-priority-offset": .missing("queued requests are served in arrival order"),
        "http-request send-spoe-group": .refused(
            "SPOE is not supported: set forward_auth, or handle this in the backend"
        ),
        "http-response silent-drop": .refused("Apus cannot deny responses: reject in the backend"),
        "http-response send-spoe-group": .missing("SPOE is not supported"),
        "http-request set-src-port": .missing("Apus takes the client port from the connection"),
        "http-send-name-header": .missing("the server name is not sent to backends"),
        "tcp-check send-lf": .changed(connection), "tcp-check send-binary-lf": .changed(connection),
        "http-request ot-group": .missing("configure 'traces' instead"), "http-response ot-group": .missing("configure 'traces' instead"),
        "http-after-response ot-group": .missing("configure 'traces' instead"),
        "http-response deny": .refused("Apus cannot deny responses: reject in the backend"),
        "http-response return": .missing(responses), "http-response redirect": .missing(responses),
        "http-response allow": .missing(responses), "http-after-response allow": .missing(responses),
        "rsprep": .missing(responses), "rspirep": .missing(responses), "rspdeny": .refused("Apus cannot deny responses: reject in the backend"),
        "rspideny": .refused("Apus cannot deny responses: reject in the backend"),
        "reqdeny": .refused("add a route with 'respond'"), "reqideny": .refused("add a route with 'respond'"),
        "reqtarpit": .refused("add a route with 'respond'"), "reqitarpit": .refused("add a route with 'respond'"),
        "reqallow": .missing("add a route for these requests"), "reqpass": .missing("add a route for these requests"),
        "setenv": .missing(environment), "presetenv": .missing(environment), "resetenv": .missing(environment),
        "unsetenv": .missing(environment),
        "default-path": .missing("use absolute paths and import again"),
        "unix-bind": .missing(socketFile), "dispatch-timeout": .missing("set timeouts.connect for the pool"),
        "harden.reject-privileged-ports.tcp": .missing("Apus accepts clients from any source port"),
        "hash-balance-factor": .with(
            ["0"],
            .unneeded("0 means unbounded"),
            else: .changed("Apus keeps a hash key on its backend regardless of load")
        ),
        "http-request set-tos": .missing(packets), "http-request set-mark": .missing(packets),
        "http-response set-tos": .missing(packets), "http-response set-mark": .missing(packets),
        "option prefer-last-server": .changed("each request is balanced separately; set 'sticky' for the pool"),
        "option http-tunnel": .changed("every request on a connection is routed, not only the first"),
        "option disable-h2-upgrade": .changed("HTTP/2 stays enabled"),
        "timeout tarpit": .changed("Apus has no tarpit and denies clients immediately"),
        "timeout client-hs": .missing("set tls.handshakes.timeout"),
        "http-check send-state": .missing("health checks do not send X-Haproxy-Server-State"),
        "option persist": .changed("clients of a backend that is down go to another one"),
        "persist": .missing("RDP cookies are not supported: set 'sticky'"),
        "http-request disable-l7-retry": .missing("set retries: off for the routes"),
        "option originalto": .missing("X-Original-To is forwarded but not added: set request_headers"),
        "http-request normalize-uri": .changed(
            "routes match normalized paths; backends get escapes unchanged"
        ),
        "http-request wait-for-body": .missing("set request_buffering: true for the pool"),
        "http-response wait-for-body": .changed("Apus streams responses without waiting for the body"),
        "compression offload": .changed("Accept-Encoding is forwarded, and compressed responses pass through"),
        "compression direction": .changed("Apus compresses only responses"),
        "tune.bufsize": .missing(head), "tune.http.maxhdr": .missing(head),
        "ssl-server-verify": .handled, "ssl-dh-param-file": .unneeded("key exchange uses elliptic curves"),
        "ssl-default-bind-options": versions(besides: ["TLSv1.3", "force-tlsv13", "no-tlsv12", "prefer-client-ciphers"]
        ),
        "ssl-default-server-options": versions(besides: []),
        "issuers-chain-path": .missing("append the chain to the certificate file"),
        "program": .missing("run the program as a systemd service"), "tcp-response content": .missing(bodies),
    ]

    /// Rules by keyword prefix.
    static let prefixRules: [(String, DirectiveRule)] = [
        ("tune.", .unneeded("Apus grows its buffers and tables as needed")),
        ("ssl-load-", .missing("use files that contain the certificate, chain and key")),
        ("ssl-", .changed(mozilla)),
        ("profiling", .unneeded("only affects profiling")),
        ("httpclient.", .unneeded("there are no scripts that send requests")),
        ("http-request lua.", .refused(code)), ("http-response lua.", .missing(code)),
        ("http-request sc-", .unneeded("counters are imported with the rules that use them")),
        ("http-response sc-", .unneeded("counters are imported with the rules that use them")),
        ("http-request set-map", .missing(code)), ("http-request del-map", .missing(code)),
        ("http-request add-acl", .missing(code)), ("http-request del-acl", .missing(code)),
        ("http-response set-map", .missing(code)), ("http-response add-acl", .missing(code)),
        ("http-response del-acl", .missing(code)), ("http-response del-map", .missing(code)),
        ("h1-case", .missing(fieldNames)), ("option h1-case", .missing(fieldNames)),
        ("h1-", .changed("Apus applies its own HTTP/1 parsing rules")),
        ("maxconnrate", .missing("set rate_limit for the listener")),
        ("maxsess", .missing("set rate_limit for the listener")),
        ("maxssl", .missing("set max_connections and tls.handshakes for the listener")),
        ("maxpipes", .unneeded("Apus does not use splice(2)")), ("maxcomp", .unneeded("Apus has built-in compression limits")),
        ("maxzlib", .unneeded("Apus has built-in compression limits")),
    ]
}
