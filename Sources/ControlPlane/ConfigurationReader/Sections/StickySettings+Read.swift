import ApusConfiguration

extension StickySettings {
    /// Parses a pool's `sticky`; nil unless exactly one of `cookie`, `app_cookie`, `app_header` and `table` is valid.
    static func read(_ section: ConfigurationSection, poolName: String) -> Self? {
        let deadline = section.duration("drain_deadline") ?? defaultDrainDeadline
        let keyFile = section.readOptional("key_file") { $0.readKeyFilePath() }
        let cookie = section.section("cookie").map { Cookie.read($0, poolName: poolName) }
        let appCookie = section.section("app_cookie")?
            .requiredField("name", hintIfMissing: "the application's cookie, such as SESSIONID")?.parseCookieName()
        let appHeader: String? = section.section("app_header")?
            .requiredField("name", hintIfMissing: "the application's header, such as mcp-session-id")?
            .headerName(except: ["cookie", "set-cookie"], remedy: "use 'app_cookie' for a cookie")
        let table: Table? = section.section("table").map(Table.read)
        let onFull: OnFull? = section.choice("on_full")
        let modes: [String] = ["cookie", "app_cookie", "app_header", "table"].filter { section.field($0) != nil }
        if modes.count > 1 {
            section.field(modes[1])?.reportError("'\(modes[0])' and '\(modes[1])' are mutually exclusive; remove one")
            return nil
        }
        if modes.isEmpty {
            section.field.reportError(
                "needs 'cookie', 'app_cookie', 'app_header' or 'table', such as {cookie: {ttl: 1h}}"
            )
        }
        if table != nil {
            section.field("key_file")?.reportError("signs cookies, which 'table' does not use; remove it")
        }
        let kind: Kind? =
            cookie.map(Kind.cookie) ?? appCookie.map(Kind.appCookie) ?? appHeader.map(Kind.appHeader)
            ?? table.map(Kind.table)
        return kind.map { Self(kind: $0, keyFile: keyFile, drainDeadline: deadline, onFull: onFull) }
    }

    private static var defaultDrainDeadline: Duration { .seconds(300) }
}

extension StickySettings.Table {
    fileprivate static func read(_ section: ConfigurationSection) -> Self {
        var table: Self = Self()
        if let field = section.field("key") {
            let sources: [ConfigurationValue] =
                if case .list = field.value { field.list(of: "key sources", limit: 8) } else { [field] }
            table.keys = sources.compactMap(Pool.HashKey.read)
        }
        table.ttl = section.duration("ttl") ?? table.ttl
        table.limit = section.integer("limit") ?? table.limit
        return table
    }
}

extension StickySettings.Cookie {
    /// Parses the settings of the cookie that Apus sets.
    static func read(_ section: ConfigurationSection, poolName: String) -> Self {
        var cookie = Self(name: "apus-\(poolName)", ttl: nil, secure: .auto, sameSite: .lax, path: "/", domain: nil)
        cookie.name = section.read("name", default: cookie.name) { $0.parseCookieName() }
        cookie.ttl = section.duration("ttl")
        cookie.secure = section.choice("secure") ?? .auto
        cookie.sameSite = section.choice("same_site") ?? .lax
        cookie.path = section.read("path", default: "/", readPath)
        cookie.domain = section.readOptional("domain", readDomain)
        if cookie.sameSite == .none, cookie.secure == .never {
            section.field("same_site")?.reportError(
                "browsers need SameSite=None cookies to be Secure; remove 'secure: false'"
            )
        }
        cookie.checkCookieNamePrefix(section.field("name") ?? section.field)
        return cookie
    }

    /// Enforces the rules of the `__Host-` and `__Secure-` prefixes; browsers drop cookies that break them.
    private func checkCookieNamePrefix(_ field: ConfigurationValue) {
        let lower = self.name.lowercased()
        if lower.hasPrefix("__host-"), self.domain != nil || self.path != "/" || self.secure == .never {
            field.reportError(
                "a __Host- cookie must be Secure, with path / and no domain; remove domain, path and secure"
            )
        } else if lower.hasPrefix("__secure-"), self.secure == .never {
            field.reportError("a __Secure- cookie must be Secure; remove 'secure: false'")
        }
    }

    private static func readPath(_ field: ConfigurationValue) -> String? {
        field.text(expecting: "a path such as / or /shop") { path in
            path.hasPrefix("/") && path.utf8.count <= 256 && NameSyntax.isVisibleASCII(path)
                && !path.utf8.contains { ";,\"\\".utf8.contains($0) }
        }
    }

    private static func readDomain(_ field: ConfigurationValue) -> String? {
        field.text(expecting: "a domain such as example.com") { $0.contains("${") || NameSyntax.isDomain($0) }
            .flatMap { $0.contains("${") ? field.validatedKeyTemplate($0) : $0.lowercased() }
    }
}

extension ConfigurationValue {
    /// Parses the absolute path of a key file created by `apus keygen`.
    fileprivate func readKeyFilePath() -> String? {
        guard let path = absolutePath(of: "a file") else { return nil }
        report.deferCheck(file: .sharedKeys(path), at: self)
        return path
    }

    /// The name of a cookie: a token (RFC 6265, section 4.1.1) of at most 64 bytes.
    fileprivate func parseCookieName() -> String? {
        let expected = "a cookie's name of 1 to 64 letters, digits, - and _"
        return text(expecting: expected) { NameSyntax.isHTTPToken($0) && $0.utf8.count <= 64 }
    }
}
