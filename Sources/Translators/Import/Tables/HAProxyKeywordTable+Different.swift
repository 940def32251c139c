// HAProxy keywords that are not imported, or that behave differently.

extension HAProxyKeywordTable {
    private static let scriptingAdvice = "scripting is not supported"
    private static let bodyFilterAdvice = "Apus forwards bodies unchanged"
    private static let tcpCheckAdvice = "this health check only opens a connection"
    private static let responseRulesAdvice = "to modify responses, set response_rules for the routes"
    private static let dynamicDestinationAdvice = "list the backends in a pool; their names are re-resolved"

    private static let keepAliveAdvice = "Apus keeps connections alive between requests"
    private static let unfilteredAccessLogAdvice = "the access log records these requests like all others"
    private static let environmentVariableAdvice = "set the variables referenced as ${env:…} in the environment of Apus"
    private static let packetMarkingAdvice = "packet marking is not supported"
    private static let headerSizeAdvice = "Apus limits headers to 32KiB: set limits.header_size for the listener"
    private static let headerCaseAdvice = "Apus does not adjust the case of header names"
    private static let captureRule: DirectiveImportRule = .notImported("to log request headers, set log.access.format")
    private static let probeDelayRule: DirectiveImportRule = .notImported("set net.ipv4.tcp_keepalive_time")
    static let unixSocketAdvice =
        "only the Apus user can connect to the Unix socket: use a systemd socket unit to allow others"
    static let tlsProfileAdvice =
        "Apus uses Mozilla's intermediate TLS profile; set tls.ciphers and tls.minimum_version to change it"

    /// Returns the import rule for a list of HAProxy TLS options.
    ///
    /// It warns unless each option is in `extraIgnoredOptions` or only disables session tickets or versions older than TLS
    /// 1.2.
    private static func tlsOptionsRule(extraIgnoredOptions: Set<String>) -> DirectiveImportRule {
        let usual = extraIgnoredOptions.union([
            "ssl-min-ver", "TLSv1.2", "no-sslv3", "no-tlsv10", "no-tlsv11", "no-tls-tickets",
        ])
        return .byArguments {
            $0.allSatisfy(usual.contains) ? .unneeded("Apus enables TLS 1.2 and 1.3") : .changed(tlsProfileAdvice)
        }
    }

    static let unsupportedKeywordRules: [String: DirectiveImportRule] = [
        "nbproc": .changed("Apus runs one thread per core; start more instances for more processes"),
        "capture": captureRule, "http-request capture": captureRule, "http-response capture": captureRule,
        "http-after-response capture": captureRule, "log-format-sd": captureRule,
        "log-tag": .notImported("set log.syslog.tag"), "grace": .notImported("set drain.notice"),
        "tune.h2.max-concurrent-streams": .notImported("set limits.concurrent_streams for the listener"),
        "clitcpka-idle": probeDelayRule, "srvtcpka-idle": probeDelayRule,
        "debug": .changed("set log.level: debug"), "limited-quic": .changed(DirectiveValueConverter.http3Advice),
        "log-steps": .changed("Apus logs each request once, when it completes"),
        "option forceclose": .changed(keepAliveAdvice), "option httpclose": .changed(keepAliveAdvice),
        "option http-server-close": .changed(
            "Apus reuses backend connections: set keepalive: 0 for the pool to close them"
        ),
        "option dontlog-normal": .changed(unfilteredAccessLogAdvice),
        "http-request set-log-level": .changed(unfilteredAccessLogAdvice),
        "http-response set-log-level": .changed(unfilteredAccessLogAdvice),
        "load-server-state-from-file": .changed("weights and maintenance states in the file are not imported"),
        "unique-id-header": .handled, "unique-id-format": .changed("Apus generates random request IDs"),
        "errorfiles": .handled, "errorloc": .handled, "errorloc302": .handled, "errorloc303": .handled,
        "http-error": .handled, "ssl-load-extra-del-ext": .handled, "ssl-load-extra-files": .handled,
        "filter": .byArguments { words in
            // An HAProxy SPOE filter calls an external agent that may enforce access control, so deny requests instead of ignoring it.
            ["spoe"].contains(words.first)
                ? .denied("SPOE is not supported: set forward_auth, or handle this in the backend")
                : words.first == "trace"
                    ? .unneeded("this filter only writes log output")
                    : ["compression", "cache", "fcgi-app"].contains(words.first)
                        ? .unneeded("Apus needs no filter for compression, caching or FastCGI")
                        : .notImported(ImportDiagnostic.unknownAdvice)
        },
        HAProxyConditionalBlocks.keyword: .denied(
            "access depends on a condition that is not evaluated: keep only the branch that applies and import again"
        ),
        "lua-load": .notImported(scriptingAdvice), "lua-load-per-thread": .notImported(scriptingAdvice),
        "lua-prepend-path": .notImported(scriptingAdvice),
        "error-log-format": .unneeded("Apus includes errors in the access log"),
        "option httpslog": .notImported("set log.access; it includes TLS details"),
        "option spop-check": .changed(tcpCheckAdvice), "option ssl-hello-chk": .changed(tcpCheckAdvice),
        "option transparent": .notImported("Apus connects from its own address"),
        "option http_proxy": .broken("Apus is not a forward proxy"),
        "option checkcache": .unprotected("Apus forwards responses with cookies even if cacheable"),
        "option accept-invalid-http-request": .changed("Apus rejects invalid requests with 400"),
        "option accept-unsafe-violations-in-http-request": .changed("Apus rejects invalid requests with 400"),
        "option accept-invalid-http-response": .changed("Apus replaces invalid responses with 502"),
        "option accept-unsafe-violations-in-http-response": .changed("Apus replaces invalid responses with 502"),
        "dispatch": .broken("list the backends in a pool"),
        "email-alert": .notImported("Apus sends no email: alert on apus_backend_up in Prometheus"),
        "rate-limit": .unprotected("set rate_limit for the listener"),
        "force-persist": .notImported("in Apus, a drained backend keeps its sticky clients"),
        "ignore-persist": .notImported("add a pool without 'sticky' for these routes"),
        "use-fcgi-app": .handled,
        "http-request set-method": .notImported("Apus forwards the request method unchanged"),
        "http-request set-dst": .broken(dynamicDestinationAdvice),
        "http-request set-dst-port": .notImported(dynamicDestinationAdvice),
        "http-request do-resolve": .notImported(dynamicDestinationAdvice),
        "http-request set-timeout": .notImported("set 'timeouts' for the route"),
        "http-request early-hint": .notImported("send 103 Early Hints from the backend instead"),
        "http-request set-priority-class": .notImported("set queue_priority to high or low on a route"),
        "http-request set-priority-offset": .notImported("set queue_priority to high or low on a route"),
        "http-request send-spoe-group": .denied(
            "SPOE is not supported: set forward_auth, or handle this in the backend"
        ),
        "http-response silent-drop": .denied("Apus cannot deny responses: reject in the backend"),
        "http-response send-spoe-group": .notImported("SPOE is not supported"),
        "http-request set-src-port": .notImported("Apus takes the client port from the connection"),
        "http-send-name-header": .notImported("Apus does not send the server name to backends"),
        "http-request ot-group": .notImported("configure 'traces' instead"),
        "http-response ot-group": .notImported("configure 'traces' instead"),
        "http-after-response ot-group": .notImported("configure 'traces' instead"),
        "http-response deny": .denied("Apus cannot deny responses: reject in the backend"),
        "http-response return": .byArguments { words in
            ["401", "403"].contains(words.drop { $0 != "status" && $0 != "if" }.dropFirst().first)
                ? .denied("Apus cannot deny responses: reject in the backend") : .notImported(responseRulesAdvice)
        },
        "http-response redirect": .notImported(responseRulesAdvice),
        "http-response allow": .notImported(responseRulesAdvice),
        "http-after-response allow": .notImported(responseRulesAdvice),
        "rsprep": .notImported(responseRulesAdvice), "rspirep": .notImported(responseRulesAdvice),
        "rspdeny": .denied("Apus cannot deny responses: reject in the backend"),
        "rspideny": .denied("Apus cannot deny responses: reject in the backend"),
        "reqdeny": .denied("add a route that denies the matching requests with 'respond'"),
        "reqideny": .denied("add a route that denies the matching requests with 'respond'"),
        "reqtarpit": .denied("add a route that denies the matching requests with 'respond'"),
        "reqitarpit": .denied("add a route that denies the matching requests with 'respond'"),
        "reqallow": .notImported("add a route that allows the matching requests"),
        "reqpass": .notImported("add a route that allows the matching requests"),
        "setenv": .notImported(environmentVariableAdvice), "presetenv": .notImported(environmentVariableAdvice),
        "resetenv": .notImported(environmentVariableAdvice),
        "unsetenv": .notImported(environmentVariableAdvice),
        "default-path": .notImported("use absolute paths and import again"),
        "unix-bind": .notImported(unixSocketAdvice),
        "dispatch-timeout": .notImported("set timeouts.connect for the pool"),
        "harden.reject-privileged-ports.tcp": .unprotected("Apus accepts clients from any source port"),
        "http-request set-tos": .notImported(packetMarkingAdvice),
        "http-request set-mark": .notImported(packetMarkingAdvice),
        "http-response set-tos": .notImported(packetMarkingAdvice),
        "http-response set-mark": .notImported(packetMarkingAdvice),
        "option prefer-last-server": .changed("Apus balances each request separately; set 'sticky' for the pool"),
        "option http-tunnel": .changed("Apus routes every request on a connection, not only the first"),
        "option disable-h2-upgrade": .changed("HTTP/2 stays enabled in Apus"),
        "timeout tarpit": .changed("Apus has no tarpit and denies clients immediately"),
        "timeout client-hs": .notImported("set tls.handshakes.timeout"),
        "http-check send-state": .notImported("Apus health checks do not send X-Haproxy-Server-State"),
        "option persist": .changed("in Apus, sticky clients fail over when their backend is down"),
        "persist": .notImported("RDP cookies are not supported: set 'sticky'"),
        "http-request disable-l7-retry": .notImported("set retries: off for the routes"),
        "option originalto": .notImported("Apus forwards X-Original-To but does not add it: set request_headers"),
        "http-request normalize-uri": .changed(
            "Apus routes match normalized paths; backends receive percent-encoding unchanged"
        ),
        "http-request wait-for-body": .notImported("set request_buffering: true for the pool"),
        "http-response wait-for-body": .changed("Apus streams responses without waiting for the body"),
        "compression offload": .changed("Apus forwards Accept-Encoding, and compressed responses pass through"),
        "compression direction": .changed("Apus compresses only responses"),
        "tune.bufsize": .notImported(headerSizeAdvice), "tune.http.maxhdr": .notImported(headerSizeAdvice),
        "ssl-server-verify": .handled, "ssl-dh-param-file": .unneeded("Apus uses elliptic curves for key exchange"),
        "ssl-default-bind-options": tlsOptionsRule(extraIgnoredOptions: [
            "TLSv1.3", "force-tlsv13", "no-tlsv12", "prefer-client-ciphers",
        ]
        ),
        "ssl-default-server-options": tlsOptionsRule(extraIgnoredOptions: []),
        "issuers-chain-path": .notImported("append the chain to the certificate file"),
        "program": .notImported("Apus starts no helper programs: run the program as a systemd service"),
        "tcp-response content": .notImported(bodyFilterAdvice),
    ]

    /// The import rules for families of HAProxy keywords that share a prefix, such as `tune.`.
    static let rulesByKeywordPrefix: [(String, DirectiveImportRule)] = [
        ("tune.", .unneeded("Apus grows its buffers and tables as needed")),
        ("ssl-", .changed(tlsProfileAdvice)),
        ("profiling", .unneeded("only affects profiling")),
        ("httpclient.", .unneeded("Apus has no scripting, so it needs no HTTP client for scripts")),
        ("http-request lua.", .denied(scriptingAdvice)), ("http-response lua.", .denied(scriptingAdvice)),
        ("http-request sc-", .unneeded("stick table counters are imported with the rules that use them")),
        ("http-response sc-", .unneeded("stick table counters are imported with the rules that use them")),
        ("http-request set-map", .notImported(scriptingAdvice)),
        ("http-request del-map", .notImported(scriptingAdvice)),
        ("http-request add-acl", .notImported(scriptingAdvice)),
        ("http-request del-acl", .notImported(scriptingAdvice)),
        ("http-response set-map", .notImported(scriptingAdvice)),
        ("http-response add-acl", .notImported(scriptingAdvice)),
        ("http-response del-acl", .notImported(scriptingAdvice)),
        ("http-response del-map", .notImported(scriptingAdvice)),
        ("h1-case", .notImported(headerCaseAdvice)), ("option h1-case", .notImported(headerCaseAdvice)),
        ("h1-", .changed("Apus applies its own HTTP/1 parsing rules")),
        ("maxconnrate", .unprotected("set rate_limit for the listener")),
        ("maxsess", .unprotected("set rate_limit for the listener")),
        ("maxssl", .unprotected("set max_connections and tls.handshakes for the listener")),
        ("maxpipes", .unneeded("Apus uses at most one pipe per thread")),
        ("maxcomp", .unneeded("Apus has built-in compression limits")),
        ("maxzlib", .unneeded("Apus has built-in compression limits")),
    ]
}
