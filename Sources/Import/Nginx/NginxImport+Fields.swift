import ApusConfiguration

// Header fields of requests and of answers.

extension NginxImport {
    /// Fields that Apus sends by itself, with the values that mean the same.
    private static let ownFields: [String: Set<String>] = [
        "x-real-ip": ["$remote_addr", "$realip_remote_addr", "$http_x_real_ip"],
        "x-forwarded-for": ["$proxy_add_x_forwarded_for", "$remote_addr", "$http_x_forwarded_for"],
        "x-forwarded-proto": ["$scheme", "$http_x_forwarded_proto", "$proxy_x_forwarded_proto"],
        "x-forwarded-host": ["$host", "$http_host", "$server_name", "$http_x_forwarded_host"],
        "x-forwarded-port": ["$server_port", "$http_x_forwarded_port"],
    ]
    /// Fields that belong to connections.
    private static let connectionFields: Set = [
        "connection", "upgrade", "content-length", "keep-alive", "proxy-connection", "te", "trailer",
        "transfer-encoding", "expect",
    ]

    /// Reads which fields a backend gets.
    func requestFields(_ settings: inout Settings, in scope: NginxScope, target: NginxTarget) {
        let fields = scope.all("proxy_set_header") + (target.isCall ? scope.all("grpc_set_header") : [])
        var host: String? = target.host
        if !scope.isOn("proxy_pass_request_headers", otherwise: true) {
            // Nor does nginx tell such a backend who the client is.
            settings["request_headers.remove"] = .list(["*"] + Self.ownFields.keys.sorted().map { .text($0) })
        }
        for field in fields where field.arguments.count == 2 {
            let (name, value) = (field.argument.lowercased(), field.arguments[1])
            let certain = scope.certain(value, keepsTables: true) ?? value
            if Self.connectionFields.contains(name) { continue }
            if Self.ownFields[name]?.contains(certain) ?? false {
                site.listensToFronts = site.listensToFronts || certain.contains(#/^\$(http|proxy)_x_forwarded/#)
                Self.keep(name, in: &settings)
            } else if name == "host" {
                let keepsHost = ["$host", "$http_host", "$host:$server_port", "$server_name"].contains(value)
                host = keepsHost ? nil : value == "$proxy_host" ? host : NginxText(scope: scope).template(value)
            } else {
                write(field, certain, to: &settings, in: scope)
            }
        }
        if let host, !host.contains("${env:") { settings["rewrite.host"] = .text(host) }
        if !scope.isOn("underscores_in_headers") { Self.removeTwins(&settings) }
    }

    /// Takes fields away that have underscores in place of hyphens in the name of one that is set or removed.
    ///
    /// nginx drops them, and many backends take both for the same.
    private static func removeTwins(_ settings: inout Settings) {
        let removed = (settings["request_headers.remove"]?.elements ?? []).compactMap(\.text)
        guard !removed.contains("*") else { return }
        let names = (settings["request_headers.set"]?.settings.entries.map(\.key) ?? []) + removed
        let twins = names.flatMap { name in
            let parts = name.lowercased().split(separator: "-").map(String.init)
            // Longer names have too many.
            guard let first = parts.first, parts.count <= 5 else { return [String]() }
            let all = parts.dropFirst().reduce([first]) { names, part in
                names.flatMap { ["\($0)-\(part)", "\($0)_\(part)"] }
            }
            return Array(all.dropFirst())
        }
        guard !twins.isEmpty else { return }
        settings.append(twins.map { .text($0) }, to: ["request_headers", "remove"])
    }

    /// Takes a field that the node writes by itself from those that are removed.
    private static func keep(_ name: String, in settings: inout Settings) {
        guard let removed = settings["request_headers.remove"]?.elements else { return }
        settings["request_headers.remove"] = .list(removed.filter { $0.text != name })
    }

    private func write(_ field: NginxDirective, _ value: String, to settings: inout Settings, in scope: NginxScope) {
        let name = field.argument
        func remove() { settings.append([.text(name)], to: ["request_headers", "remove"]) }
        if value.isEmpty { return remove() }
        // A token's claim is told by `jwt`, and nothing where there is none.
        if value.hasPrefix("$jwt_claim_") { return scope.isOn("auth_jwt") ? () : remove() }
        if value.contains("remote_user") {
            // Whoever was let in by a password is named by `basic_auth`, and nobody else is.
            if let user = userField(in: scope), let text = text(value, of: user, in: scope) {
                if user.lowercased() != name.lowercased() { settings[["request_headers", "set", name]] = .text(text) }
                return
            }
            return remove()
        }
        if let text = NginxText(scope: scope).template(value) {
            // A service that knows the client names it by this field itself.
            let isSame = text == "${header:\(name.lowercased())}"
            if isSame, !value.contains("$http_") { return }
            // The client's field goes on anyway, and nginx sends no empty one in place of a missing one.
            let isPassed = scope.isOn("proxy_pass_request_headers", otherwise: true)
            if isSame, isPassed, ["cookie", "authorization", "origin", "referer", "range"].contains(name.lowercased()) {
                return
            }
            settings[["request_headers", "set", name]] = .text(text)
            return
        }
        // What a client says by this name must not count in place of the value.
        remove()
        remarks.add(.missing, field.text, at: field.place, "its variables have no counterpart: backends do not get it")
    }

    /// The field by which backends are told the user's name; nil where nobody is asked for a password.
    func userField(in scope: NginxScope) -> String? {
        guard scope.isOn("auth_basic"), scope.last("auth_basic_user_file") != nil else { return nil }
        let fields = scope.all("proxy_set_header").filter { $0.arguments.last?.contains("remote_user") ?? false }
        let plain = fields.first { ["$remote_user", "${remote_user}"].contains($0.arguments.last) }
        return plain?.argument ?? (fields.isEmpty ? nil : "X-Remote-User")
    }

    private func text(_ value: String, of user: String, in scope: NginxScope) -> String? {
        let marked = value.replacing(#/\$\{?remote_user\}?/#) { _ in
            "$http_\(user.lowercased().replacing("-", with: "_"))"
        }
        return NginxText(scope: scope).template(marked)
    }

    // MARK: Answers

    /// Statuses of answers that fields are added to unless `always` is written.
    private static let goodStatuses = [200, 201, 204, 206, 301, 302, 303, 304, 307, 308]

    /// Changes of the header fields of answers.
    ///
    /// `status`: That of an answer of the node's own; nil for those of backends. `isForFiles`: Whether no backend answers.
    func responseHeaders(in scope: NginxScope, status: Int? = nil, isForFiles: Bool = false) -> Settings {
        var settings = Settings()
        let isGood = status.map(Self.goodStatuses.contains)
        var good = Settings()
        for field in scope.all("add_header") where field.arguments.count >= 2 && !field.arguments[1].isEmpty {
            guard let value = NginxText(scope: scope).template(field.arguments[1]) else {
                remarks.add(.missing, field.text, at: field.place, "its variables have no counterpart")
                continue
            }
            let line = value.split(whereSeparator: \.isNewline).map { $0.trimmingPrefix(while: \.isWhitespace) }.joined(
                separator: " "
            )
            // Nothing listens where it would lead.
            if field.argument.lowercased() == "alt-svc", line.contains("h3") { continue }
            if field.arguments.last == "always" || isGood == true {
                settings.append([.text(line)], to: ["response_headers", "add", field.argument])
            } else if isGood == nil {
                good.append([.text(line)], to: ["add", field.argument])
            }
        }
        if let expires = scope.last("expires"), isGood != false {
            readExpires(expires, in: scope, status, &settings, &good)
        }
        guard status == nil else { return settings }
        var rules = settings["response_rules"]?.elements ?? []
        if !good.isEmpty {
            let statuses = Setting.list(Self.goodStatuses.map { .text("\($0)") })
            rules.append(["match": ["status": statuses], "headers": .mapping(good)])
        }
        if let charset = charset(in: scope) { rules.append(charset) }
        if isForFiles {
            settings["response_rules"] = rules.isEmpty ? nil : .list(rules)
            return settings
        }
        if site.hasInternalRedirects {
            rules.append([
                "match": ["headers": ["x-accel-redirect": ["present": "true"]]], "status": "501",
                "headers": ["remove": "x-accel-redirect"],
            ])
        }
        // Fields that clients do not get. What is added by the same name comes behind that.
        let passed = scope.all("proxy_pass_header").map { $0.argument.lowercased() }
        let added =
            (settings["response_headers.add"] ?? .list([])).settings.entries + (good["add"]?.settings.entries ?? [])
        let hidden = (scope.all("proxy_hide_header") + scope.all("grpc_hide_header")).map(\.argument)
        let replaced = hidden.filter { name in added.contains { $0.key.lowercased() == name.lowercased() } }
        let first = Self.hidden.filter { !passed.contains($0) } + replaced
        if !first.isEmpty { rules.insert(["headers": ["remove": .list(first.map { .text($0) })]], at: 0) }
        if !rules.isEmpty { settings["response_rules"] = .list(rules) }
        let others = hidden.filter { !replaced.contains($0) }.map { Setting.text($0) }
        if !others.isEmpty { settings.append(others, to: ["response_headers", "remove"]) }
        return settings
    }

    /// Fields of backends' answers that nginx passes on only when it is told to.
    private static let hidden = ["server", "x-accel-buffering", "x-accel-expires"]

    private func readExpires(
        _ expires: NginxDirective,
        in scope: NginxScope,
        _ status: Int?,
        _ settings: inout Settings,
        _ good: inout Settings
    ) {
        guard expires.argument != "off" else { return }
        if let rules = expiryByType(expires, in: scope) {
            if status == nil { settings.append(rules, to: ["response_rules"]) }
            return
        }
        guard let value = Self.expiry(expires) else {
            remarks.add(.missing, expires.text, at: expires.place, "write expires with a time in response_rules")
            return
        }
        if status == nil {
            settings.append([["expires": value]], to: ["response_rules"])
        } else {
            let age = ["epoch": "no-cache", "max": "max-age=315360000"][value.text ?? ""]
            let seconds = ForeignQuantity.duration(expires.argument, unit: 1_000).map { "max-age=\($0 / 1_000)" }
            settings.append([.text(age ?? seconds ?? "no-cache")], to: ["response_headers", "add", "Cache-Control"])
        }
    }

    /// The value of `expires` for a time; nil for one that has no counterpart.
    static func expiry(_ expires: NginxDirective) -> Setting? {
        guard expires.arguments.count == 1 else { return nil }
        switch expires.argument {
        case "epoch", "max": return .text(expires.argument)
        case let time where time.hasPrefix("-"): return "epoch"
        case let time:
            return ForeignQuantity.duration(time, unit: 1_000).map { .text(ForeignQuantity.long($0 / 1_000)) }
        }
    }

    /// `charset`: added to the types of texts that name none.
    private func charset(in scope: NginxScope) -> Setting? {
        guard let charset = scope.last("charset")?.argument, charset != "off", !charset.contains("$") else {
            return nil
        }
        let usual = [
            "text/html", "text/xml", "text/plain", "text/vnd.wap.wml", "application/javascript", "application/rss+xml",
        ]
        var types = (scope.last("charset_types")?.arguments).map { ["text/html"] + $0 } ?? usual
        // The name of today for the same.
        if types.contains("application/javascript") { types.append("text/javascript") }
        let expression = "(" + types.map(Pattern.escaped).joined(separator: "|") + ")"
        return ["replace": ["content-type": ["regex": .text(expression), "with": .text("${1}; charset=\(charset)")]]]
    }
}
