import ApusConfiguration
import Base
import FastCGI

extension PoolKeys {
    /// The keys of `fastcgi`, in pools and routes.
    ///
    /// Tenants may set none, since whoever chooses the variables can run any code in a php-fpm that the node reaches.
    static let fastCGI: [Key] = [
        Key("root", .string("the absolute path of a directory"), .rollouts),
        Key("resolve_root", .boolean, .rollouts),
        Key("prefix", .string("a path such as /app"), .rollouts),
        Key("scripts", .list(.string("a path such as /index.php or /admin/**.php")), .rollouts),
        Key("path_info", .boolean, .rollouts),
        Key("fallback", .either(.off, .string("a path such as /index.php")), .rollouts),
        Key("params", .named(.text), .rollouts),
    ]
}

extension FastCGISettings {
    private static let maxScripts: Int = 256
    private static let maxParams: Int = 256
    /// The maximum size of a path or variable in bytes, which keeps each well within one record.
    private static let maxTextSize: Int = 16_384

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, PoolKeys.fastCGI) else { return nil }
        var settings: Self = Self()
        // The directory is at the backends, so the rules for the node's own files do not apply.
        settings.root = section.field("root")?.text(expecting: "an absolute path without a trailing /") {
            $0.hasPrefix("/") && !$0.hasSuffix("/") && NameSyntax.isPrintable($0) && $0.utf8.count <= maxTextSize
        }
        settings.resolvesRoot = section.boolean("resolve_root")
        settings.prefix = section.field("prefix").flatMap(readPrefix)
        settings.scripts = section.field("scripts").map { list in
            list.value == .list([]) ? [] : list.list(of: "scripts", limit: maxScripts).compactMap(readPattern)
        }
        settings.allowsPathInfo = section.boolean("path_info")
        if let fallback = section.field("fallback") { settings.readFallback(fallback) }
        settings.params =
            section.field("params")?.namedEntries("variables and values", limit: maxParams).compactMap(readParam) ?? []
        for key in ["root", "prefix"] { section.field(key)?.rejectRequestVariables() }
        return settings
    }

    /// Parses `off`, a script, or a script followed by `${path}`.
    private mutating func readFallback(_ field: ConfigurationValue) {
        let variable: String = Route.Files.pathVariable
        let getsPath: Bool = field.value.scalar?.hasSuffix(variable) == true
        func script(in text: String) -> String { String(text.dropLast(getsPath ? variable.count : 0)) }
        let text: String? =
            field.isOff
            ? nil
            : field.text(expecting: "off or a path such as /index.php or /index.php${path}") {
                ScriptPattern(script(in: $0))?.isLiteral == true && $0.utf8.count <= Self.maxTextSize
            }
        (self.fallback, self.fallbackGetsPath) = (.some(text.map(script)), getsPath)
        field.rejectRequestVariables(in: text.map(script))
    }

    /// Parses a prefix, and removes its trailing slash.
    private static func readPrefix(_ field: ConfigurationValue) -> String? {
        let text: String? = field.text(expecting: "a path such as /app") {
            $0 == "/"
                || ScriptPattern($0.hasSuffix("/") ? String($0.dropLast()) : $0)?.isLiteral == true
                    && $0.utf8.count <= maxTextSize
        }
        return text.map { $0.hasSuffix("/") ? String($0.dropLast()) : $0 }
    }

    private static func readPattern(_ field: ConfigurationValue) -> ScriptPattern? {
        let expected: String = "a path such as /index.php, /*.php or /admin/**.php"
        guard let text = field.text(expecting: expected) else { return nil }
        guard let pattern = ScriptPattern(text) else {
            field.reportExpected(expected, remedy: "begin with /, end with a file name, and put ** only at its start")
            return nil
        }
        if text.hasPrefix("/**") {
            field.reportWarning("also runs uploaded files; list only the directories that have entry points")
        }
        return pattern
    }

    private static func readParam(_ entry: ConfigurationMappingEntry) -> FastCGIApplication.Variable? {
        guard NameSyntax.isHTTPToken(entry.name), entry.name.utf8.count <= 256 else {
            entry.reportErrorAtKey("not a valid variable name; use letters, digits and _")
            return nil
        }
        guard !["SCRIPT_FILENAME", "CONTENT_LENGTH"].contains(entry.name) else {
            entry.reportErrorAtKey("is set for each request; remove it, and choose scripts with 'root' and 'fallback'")
            return nil
        }
        guard let value = entry.field.secretText(expecting: "text") else { return nil }
        guard value.utf8.count <= maxTextSize, !value.utf8.contains(0) else {
            entry.field.reportError("must be at most \(maxTextSize) bytes long, without NUL")
            return nil
        }
        entry.field.rejectRequestVariables()
        return FastCGIApplication.Variable(name: entry.name, value: value)
    }
}

extension ConfigurationValue {
    /// `part` is the text to search instead of the whole value.
    fileprivate func rejectRequestVariables(in part: String? = nil) {
        guard let text = part ?? self.value.scalar else { return }
        for case .value in Template(text).parts {
            return reportError("must be constant; use a route for each value, or pass it with 'request_headers'")
        }
    }
}

extension Pool {
    /// Parses `fastcgi`, and changes the defaults that would occupy a worker for nothing.
    mutating func readFastCGI(_ section: ConfigurationSection) {
        guard let field = section.field("fastcgi") else {
            if case .http(let request)? = self.healthCheck?.kind, request.namesScript {
                section.field("health_check")?.reportError("checks of type fastcgi require 'fastcgi' on the pool")
            }
            return
        }
        let application: FastCGIApplication =
            FastCGISettings.read(field)?.applied(to: FastCGIApplication(root: "")) ?? FastCGIApplication(root: "")
        if field.mappingKeys?.contains("root") == false {
            field.reportError("requires 'root', the directory of the scripts at the backends")
        }
        for key in ["protocol", "tls", "send_proxy"] {
            section.field(key)?.reportError("is not supported with 'fastcgi'; remove it")
        }
        if self.maxIdleConnections != 0 {
            section.field("keepalive")?.reportError("an idle FastCGI connection would occupy a worker; remove it")
        }
        (self.fastCGI, self.maxIdleConnections) = (application, 0)
        if section.field("request_buffering") == nil { self.buffersRequests = true }
        if section.field("response_buffering") == nil { self.buffersResponses = true }
        self.addHealthCheck(of: application, at: section.field("health_check"))
        for backend in self.backends {
            guard case .unix(let path) = backend.address, field.report.host.isSocketForbidden(path) else { continue }
            section.field("backends")?.reportWarning(
                "the node's user may not connect to \(DiagnosticFormatter.sanitized(path)); "
                    + "add the user to the socket's group, or set listen.acl_users = apus,www-data in php-fpm, "
                    + "naming every user that connects"
            )
        }
    }

    private mutating func addHealthCheck(of application: FastCGIApplication, at field: ConfigurationValue?) {
        guard let check = self.healthCheck, case .http(var request) = check.kind else { return }
        request.fastCGI = application
        self.healthCheck?.kind = .http(request)
        if request.fastCGIRequest(isTrafficPort: true) == nil, check.port == nil {
            field?.reportError("no script runs for its path; change 'path', or use 'type: fastcgi'")
        }
    }
}
