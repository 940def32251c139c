// Keywords of HAProxy that are not carried over, or with a difference.

extension HAProxyTable {
    private static let code = "Apus runs no code of its users"
    private static let bodies = "bodies are passed on as they are"
    private static let errors = "clients see Apus's own errors and the backends'; write error_pages"
    private static let connection = "backends are asked for a connection only"
    private static let answers = "write response_rules for the routes"
    private static let cache = "Apus has no cache: keep one behind it, such as nginx or Varnish"
    private static let names = "name the backends in a pool; names are looked up again"

    private static let environment = "give Apus the variables that the new file names by ${env:…}"
    private static let packets = "Apus marks no packets"
    private static let head = "a head may have 32KiB: write limits.header_size for the listener"
    private static let fieldNames = "the capitals in names of fields are not adjusted"
    static let socketFile =
        "only the node's user may connect to its Unix socket: let others in by a socket unit"
    static let mozilla = "Mozilla's intermediate settings hold; write tls.ciphers and tls.minimum_version for others"

    /// The rule for options of TLS: those that ask for no more than TLS 1.2 need nothing, and neither do some others.
    private static func versions(besides: Set<String>) -> Rule {
        let usual = besides.union(["ssl-min-ver", "TLSv1.2", "no-sslv3", "no-tlsv10", "no-tlsv11", "no-tls-tickets"])
        return .by { $0.allSatisfy(usual.contains) ? .unneeded("clients speak TLS 1.2 or 1.3") : .changed(mozilla) }
    }

    private static let connect = Rule.by { words in
        let advice = "checks connect as requests do"
        return words.isEmpty ? .unneeded(advice) : .changed(advice)
    }

    static let different: [String: Rule] = [
        "nbproc": .changed("a node has a thread for each core; start more instances for more processes"),
        "debug": .changed("write log.level: debug"), "limited-quic": .changed(Conversion.http3Advice),
        "log-steps": .changed("the access log has one line for each request, at its end"),
        "prealloc-fd": .changed("the table of open files grows as it is needed"),
        "option forceclose": .changed("connections are kept between requests"),
        "option http-use-htx": .changed("Apus has one parser for requests, and no choice of it"),
        "redispatch": .changed("another backend is asked wherever one cannot be reached"),
        "unique-id-header": .structure, "unique-id-format": .changed("each request has a random one"),
        "errorfiles": .missing(errors), "errorloc": .missing(errors), "errorloc302": .missing(errors),
        "errorloc303": .missing(errors), "http-error": .missing(errors),
        "filter": .by { words in
            // Filters that look at requests before they go on.
            ["spoe"].contains(words.first)
                ? .refused("Apus asks no agent: write forward_auth, or let the backend do it")
                : words.first == "trace"
                    ? .unneeded("it only writes to a log")
                    : words.first == "compression" ? .unneeded("compression says so itself") : .missing(bodies)
        },
        "lua-load": .missing(code), "lua-load-per-thread": .missing(code), "lua-prepend-path": .missing(code),
        "log-format": .missing("write log.access.format; json has all there is"),
        "error-log-format": .unneeded("the access log has errors, too"),
        "option httpslog": .missing("write log.access; it has what is known of TLS"),
        "option mysql-check": .changed(connection), "option pgsql-check": .changed(connection),
        "option smtpchk": .changed(connection), "option ldap-check": .changed(connection),
        "option spop-check": .changed(connection), "option external-check": .changed(connection),
        "option ssl-hello-chk": .changed(connection),
        "http-check connect": connect, "tcp-check connect": connect,
        "http-check disable-on-404": .changed("a backend that answers 404 is down, and not drained"),
        "option transparent": .missing("Apus connects from its own address"),
        "option http_proxy": .missing("Apus is no forward proxy"),
        "option checkcache": .missing("answers with cookies are passed on whatever they say of caches"),
        "option accept-invalid-http-request": .changed("what is no valid request is answered 400"),
        "option accept-unsafe-violations-in-http-request": .changed("what is no valid request is answered 400"),
        "option accept-invalid-http-response": .changed("what is no valid answer becomes 502"),
        "option accept-unsafe-violations-in-http-response": .changed("what is no valid answer becomes 502"),
        "source": .missing("the system chooses the address that backends see"),
        "dispatch": .missing("name the backends in a pool"), "disabled": .missing("leave the section out"),
        "email-alert": .missing("let Prometheus alert by apus_backend_up"),
        "rate-limit": .missing("write rate_limit for the listener"),
        "force-persist": .missing("a drained backend keeps its clients"),
        "ignore-persist": .missing("write a pool without sticky for these routes"),
        "use-fcgi-app": .missing("Apus speaks HTTP with backends alone"),
        "http-request set-method": .missing("methods are passed on as they are"),
        "http-request cache-use": .missing(cache), "http-response cache-store": .missing(cache),
        "http-request set-dst": .missing(names), "http-request set-dst-port": .missing(names),
        "http-request do-resolve": .missing(names),
        "http-request set-timeout": .missing("write timeouts for the route"),
        "http-request early-hint": .missing("backends may send 103 themselves"),
        "http-request set-priority-class": .missing("requests wait in the order in which they came"),
        "http-request set-priority-offset": .missing("requests wait in the order in which they came"),
        "http-request send-spoe-group": .refused("Apus asks no agent: write forward_auth, or let the backend do it"),
        "http-response silent-drop": .refused("Apus passes every answer on: let the backend refuse"),
        "http-response send-spoe-group": .missing("Apus asks no agent"),
        "http-request set-src-port": .missing("the client's port is that of its connection"),
        "http-send-name-header": .missing("backends are not told their names"),
        "tcp-check send-lf": .changed(connection), "tcp-check send-binary-lf": .changed(connection),
        "http-request ot-group": .missing("write traces"), "http-response ot-group": .missing("write traces"),
        "http-after-response ot-group": .missing("write traces"),
        "http-response deny": .refused("Apus passes every answer on: let the backend refuse"),
        "http-response return": .missing(answers), "http-response redirect": .missing(answers),
        "http-response allow": .missing(answers), "http-after-response allow": .missing(answers),
        "rsprep": .missing(answers), "rspirep": .missing(answers), "rspdeny": .refused("let the backend refuse"),
        "rspideny": .refused("let the backend refuse"),
        "reqdeny": .refused("write a route with respond"), "reqideny": .refused("write a route with respond"),
        "reqtarpit": .refused("write a route with respond"), "reqitarpit": .refused("write a route with respond"),
        "reqallow": .missing("write a route"), "reqpass": .missing("write a route"),
        "setenv": .missing(environment), "presetenv": .missing(environment), "resetenv": .missing(environment),
        "unsetenv": .missing(environment),
        "default-path": .missing("write the paths of files in full, and import again"),
        "unix-bind": .missing(socketFile), "dispatch-timeout": .missing("write timeouts.connect for the pool"),
        "harden.reject-privileged-ports.tcp": .missing("clients may come from any port"),
        "hash-balance-factor": .with(
            ["0"],
            .unneeded("0 is no bound"),
            else: .changed("a key stays with its backend, however busy that is")
        ),
        "http-request set-tos": .missing(packets), "http-request set-mark": .missing(packets),
        "http-response set-tos": .missing(packets), "http-response set-mark": .missing(packets),
        "option prefer-last-server": .changed("each request is balanced by itself; write sticky for the pool"),
        "option http-tunnel": .changed("routes are for all requests of a connection, not only for its first"),
        "option disable-h2-upgrade": .changed("clients may speak HTTP/2"),
        "timeout tarpit": .changed("clients are refused at once"),
        "timeout client-hs": .missing("write tls.handshakes.timeout"),
        "http-check send-state": .missing("checks have no field X-Haproxy-Server-State"),
        "option persist": .changed("clients of a backend that is down go to another one"),
        "persist": .missing("cookies of RDP are not read: write sticky"),
        "http-request disable-l7-retry": .missing("write retries: off for the routes"),
        "option originalto": .missing("backends get no X-Original-To but a client's own: write request_headers"),
        "http-request normalize-uri": .changed(
            "routes compare paths in one form, and backends get escapes as they came"
        ),
        "http-request wait-for-body": .missing("write request_buffering: true for the pool"),
        "http-response wait-for-body": .changed("answers go on as they come"),
        "compression offload": .changed("backends get Accept-Encoding, and what they compress goes on as it is"),
        "compression direction": .changed("only answers are compressed"),
        "tune.bufsize": .missing(head), "tune.http.maxhdr": .missing(head),
        "ssl-server-verify": .structure, "ssl-dh-param-file": .unneeded("keys are agreed on by elliptic curves"),
        "ssl-default-bind-options": versions(besides: ["TLSv1.3", "force-tlsv13", "no-tlsv12", "prefer-client-ciphers"]
        ),
        "ssl-default-server-options": versions(besides: []),
        "issuers-chain-path": .missing("clients get what is in a certificate's file: write its chain there"),
        "program": .missing("let systemd run it"), "tcp-response content": .missing(bodies),
    ]

    /// Rules for all keywords that begin in the same way.
    static let families: [(String, Rule)] = [
        ("tune.", .unneeded("buffers and tables grow as they are needed")),
        ("ssl-load-", .missing("name files that have a certificate with its chain and its key")),
        ("ssl-", .changed(mozilla)),
        ("profiling", .unneeded("it only measures")), ("httpclient.", .unneeded("no code asks for anything")),
        ("http-request lua.", .refused(code)), ("http-response lua.", .missing(code)),
        ("http-request sc-", .unneeded("what clients are counted for is carried over where a rule looks at it")),
        ("http-response sc-", .unneeded("what clients are counted for is carried over where a rule looks at it")),
        ("http-request set-map", .missing(code)), ("http-request del-map", .missing(code)),
        ("http-request add-acl", .missing(code)), ("http-request del-acl", .missing(code)),
        ("http-response set-map", .missing(code)), ("http-response add-acl", .missing(code)),
        ("http-response del-acl", .missing(code)), ("http-response del-map", .missing(code)),
        ("h1-case", .missing(fieldNames)), ("option h1-case", .missing(fieldNames)),
        ("h1-", .changed("messages are read by Apus's own rules")),
        ("maxconnrate", .missing("write rate_limit for the listener")),
        ("maxsess", .missing("write rate_limit for the listener")),
        ("maxssl", .missing("write max_connections and tls.handshakes for the listener")),
        ("maxpipes", .unneeded("nothing is spliced")), ("maxcomp", .unneeded("compression has limits of its own")),
        ("maxzlib", .unneeded("compression has limits of its own")),
    ]
}
