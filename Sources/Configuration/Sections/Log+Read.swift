extension Configuration.Log {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = Section(field, keys: ["level", "access", "syslog", "max_message_size"]) else { return nil }
        var log = defaults
        log.level = section.read("level", default: defaults.level) { field in
            field.choice(of: Level.allCases.map(\.rawValue)).flatMap(Level.init)
        }
        log.syslog = section.readOptional("syslog", Configuration.Syslog.read)
        log.maxMessageSize = section.readOptional("max_message_size") { $0.size(in: 1 << 10...1 << 20) }
        if let access = section.field("access") { log.readAccess(access) }
        if case .syslog = log.access { log.access = .syslog(log.syslog ?? Configuration.Syslog()) }
        return log
    }

    /// Parses `access`: a destination, or a mapping with destination and format.
    private mutating func readAccess(_ field: ConfigurationValue) {
        guard case .mapping = field.value else {
            access = AccessDestination.read(field) ?? Self.defaults.access
            return
        }
        guard let section = Section(field, keys: ["to", "format", "redact"]) else { return }
        let destination = section.required("to", "the log destination, such as stdout or /var/log/apus/access.log")
        access = destination.flatMap(AccessDestination.read) ?? Self.defaults.access
        accessFormat = section.read("format", default: .json, AccessFormat.read)
        redactsAccessLog = section.read("redact", default: true) { $0.boolean() }
    }
}

extension Configuration.Log.AccessDestination {
    static func read(_ field: ConfigurationValue) -> Self? {
        let expected = "off, stdout, syslog or the absolute path of a file"
        switch field.text(expecting: expected) {
        case nil: return nil
        case "off": return .off
        case "stdout": return .stdout
        // The address comes from the `syslog` section.
        case "syslog": return .syslog(Configuration.Syslog())
        case .some(let path) where path.hasPrefix("/") && !path.hasSuffix("/") && NameSyntax.isPrintable(path):
            return .file(path)
        default:
            field.failExpecting(expected)
            return nil
        }
    }
}

extension Configuration.Log.AccessFormat {
    /// The Combined Log Format of Apache and nginx.
    static let combined = Self.template(
        Template(
            #"${client_ip} - ${user} [${time_clf}] "${request}" ${status} ${bytes_out} "${referer}" "${user_agent}""#,
            isForLog: true
        )
    )
    /// The maximum number of variables per template, since each may expand to a long request value.
    private static let maxVariables = 64

    static func read(_ field: ConfigurationValue) -> Self? {
        let expected = "json, combined or a template such as ${client_ip} ${status}"
        guard var text = field.text(expecting: expected) else { return nil }
        // A block scalar of YAML ends with a line feed.
        if text.hasSuffix("\n") { text.removeLast() }
        switch text {
        case "json": return .json
        case "combined": return combined
        default: break
        }
        let foreign = NginxLogVariables.find(in: text)
        guard text.contains("${") else {
            let near = NameSuggestion.closest(text, among: ["json", "combined"]).map {
                "did you mean \(DiagnosticText.quoted($0))?"
            }
            field.failExpecting(expected, remedy: foreign.first.map(Self.variableSyntaxHint) ?? near)
            return nil
        }
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F || $0 == UInt8(ascii: "\t") }) else {
            field.fail("must be one line without control characters but tabs")
            return nil
        }
        for variable in foreign {
            field.warn(
                "\(DiagnosticText.quoted(variable.written)) is taken literally; \(Self.variableSyntaxHint(variable))"
            )
        }
        let template = Template(text, isForLog: true)
        return isValid(template, at: field) ? .template(template) : nil
    }

    private static func variableSyntaxHint(_ variable: (written: String, name: String)) -> String {
        "write ${\(variable.name)} for \(DiagnosticText.sanitized(variable.written))"
    }

    private static func isValid(_ template: Template, at field: ConfigurationValue) -> Bool {
        let names = Template.LogVariable.allCases.map(\.rawValue) + Template.simpleVariables.map(\.name)
        for name in template.unknownNames {
            let near = NameSuggestion.closest(name, among: names).map { "did you mean \(DiagnosticText.quoted($0))?" }
            let all = (names + ["header:NAME", "cookie:NAME", "query:NAME", "map:NAME"]).joined(separator: ", ")
            field.fail(
                "\(DiagnosticText.quoted("${\(name)}")) is not a known variable; \(near ?? "variables are \(all)")"
            )
        }
        field.checkMaps(in: template)
        for case .value(.group(let group), _) in template.parts {
            field.fail("${\(group)} is available only in routes; remove it")
        }
        let values = template.parts.count { if case .text = $0 { false } else { true } }
        if values > maxVariables { field.fail("must have at most \(maxVariables) variables, got \(values)") }
        return template.unknownNames.isEmpty
    }
}

/// Maps nginx `log_format` variables to their Apus equivalents.
private enum NginxLogVariables {
    private static let apusNamesByNginxName = [
        "status": "status", "request": "request", "request_method": "method", "request_uri": "target",
        "server_protocol": "protocol", "time_local": "time_clf", "time_iso8601": "time", "request_time": "total_s",
        "body_bytes_sent": "bytes_out", "bytes_sent": "bytes_out", "request_length": "bytes_in",
        "upstream_addr": "backend", "ssl_protocol": "tls_version", "http_user_agent": "user_agent",
        "http_referer": "referer", "remote_user": "user",
    ]

    /// Finds other proxies' variables in a log format and returns each with its Apus name.
    static func find(in text: String) -> [(written: String, name: String)] {
        let own = text.matches(of: #/\$([a-z0-9_]+)/#).compactMap { match -> (String, String)? in
            apusNamesByNginxName[String(match.output.1)].map { (String(match.output.0), $0) }
        }
        let others = VariableSynonyms.find(in: text, hasGroups: false)
        return own + others.filter { other in !own.contains { $0.0 == other.written } }
    }
}
