import ApusConfiguration

extension Site {
    /// Says at the top in which fields and paths Apus differs from every other program, as far as the routes meet that.
    mutating func tellCommonDifferences() {
        let listeners = self.listeners.filter { $0.kind == .http }
        let routes = listeners.flatMap(\.routes)
        let all = listeners.map(\.settings) + routes.map(\.settings)
        func has(_ key: String) -> Bool { all.contains { $0[key] != nil } }
        let isForwarding = routes.contains(where: \.isForwarded)
        let fields = all.flatMap { [$0["request_headers"], $0["response_headers"], $0["response_rules"]] }
        let mayBeEmpty = fields.flatMap { $0?.texts ?? [] }.contains {
            $0.contains(#/^\$\{(header|cookie|query|map)[:}]/#)
        }
        let differences: [(Bool, String)] = [
            (
                isForwarding,
                "Backends are always told X-Forwarded-For, -Proto, -Host, -Port, X-Real-IP and CDN-Loop, and "
                    + "X-Forwarded-Prefix where a prefix is replaced. Clients' own Forwarded, X-Forwarded-* and X-Real-IP go "
                    + "on from trusted_proxies alone."
            ),
            (
                isForwarding,
                "A request whose backend fails gets 502, or 504 after a timeout, and 503 where a pool has no backend that is up."
            ),
            (has("tls.client_certificates"), "Backends are told of a client's certificate by X-Forwarded-Client-Cert."),
            (
                isForwarding,
                "Backends get repeated slashes and escapes as they were sent; slashes at the beginning of a path, or behind "
                    + "a replaced prefix, may become one. Their redirects to their own address, or to http:// for a client "
                    + "with TLS, become paths unless rewrite_back is false."
            ),
            (
                !routes.isEmpty,
                "Apus's own answers have no Server field. Its errors and redirects have its own bodies, and its own "
                    + "Content-Type, Cache-Control, Vary, Allow, WWW-Authenticate and Proxy-Status; they get the fields that "
                    + "their route gives to answers, and error pages have no ETag "
                    + "and are not compressed. Requests that are not valid get no route's fields."
            ),
            (
                has("compression"),
                "compression is by zstd or gzip, from 1KiB on and for text of all kinds unless it says otherwise, and sets "
                    + "Vary by itself; what it compresses gets another ETag."
            ),
            (mayBeEmpty, "A field whose value comes out empty is sent empty."),
            (
                has("cors"),
                "With cors, answers have Vary: Origin, backends' own Access-Control fields are left out, and Apus answers "
                    + "all that browsers ask first by OPTIONS."
            ),
            (has("request_id"), "Clients get X-Request-ID, too."),
            (
                pools.contains { $0.settings["sticky.cookie"] != nil },
                "The cookie of sticky is signed, names no server and has HttpOnly and SameSite; an answer that sets it gets "
                    + "Cache-Control: private."
            ),
        ]
        comments += differences.filter(\.0).map(\.1)
    }

    /// Says at the top what matches take otherwise than those of a program that compares whole `Host` fields, and paths letter by
    /// letter.
    mutating func tellDifferences(of program: String) {
        let listeners = self.listeners.filter { $0.kind == .http }
        let prefixes = listeners.flatMap(\.routes).compactMap { route in
            if case .prefix(let path) = route.match.path, path != "/" { path } else { nil }
        }
        if let path = prefixes.first {
            comments.append(
                "A path_prefix ends where a segment ends: \(path) takes \(path) and \(path)/x, and not \(path)x."
            )
        }
        if listeners.contains(where: { $0.routes.contains { !$0.match.hosts.isEmpty } }) {
            comments.append(
                "A host matches with any port behind it; to \(program) a Host field with a port is another one."
            )
        }
    }
}
