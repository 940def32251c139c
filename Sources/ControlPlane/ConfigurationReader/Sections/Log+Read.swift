import ApusConfiguration

extension Configuration.Log {
    /// Parses `log`; `listeners` has all listener names, or is nil if other sources may add some.
    static func read(_ field: ConfigurationValue, listeners: [String]?) -> Self? {
        guard let section = ConfigurationSection(field, LogKeys.log) else { return nil }
        var log = defaults
        log.level = section.choice("level") ?? defaults.level
        log.syslog = section.readOptional("syslog", Configuration.Syslog.read)
        log.maxMessageSize = section.size("max_message_size")
        if let access = section.field("access") { log.readAccessLog(access, listeners: listeners) }
        let server: AccessDestination = .syslog(log.syslog ?? Configuration.Syslog())
        if case .syslog = log.accessDestination { log.accessDestination = server }
        for index in log.conditionalOutputs.indices {
            if case .syslog = log.conditionalOutputs[index].destination {
                log.conditionalOutputs[index].destination = server
            }
        }
        return log
    }

    /// Parses `access`: a destination, or a mapping with destinations and format.
    private mutating func readAccessLog(_ field: ConfigurationValue, listeners: [String]?) {
        guard case .mapping = field.value else {
            accessDestination = AccessDestination.read(field) ?? Self.defaults.accessDestination
            return
        }
        guard let section = ConfigurationSection(field, LogKeys.access) else { return }
        if let outputs = section.field("outputs") {
            section.field("to")?.reportError(
                "'to' and 'outputs' are mutually exclusive; move this destination into an output"
            )
            conditionalOutputs = outputs.list(of: "outputs", limit: Self.maxAccessOutputs).compactMap {
                AccessOutput.read($0, listeners: listeners)
            }
        } else {
            accessDestination = AccessDestination.read(section) ?? Self.defaults.accessDestination
        }
        accessFormat = section.read("format", default: .json, AccessFormat.read)
        masksClient = section.boolean("mask_client") ?? false
        if let redact = section.field("redact") { readRedaction(redact) }
    }

    /// Parses `redact`: a boolean, or a list of further parameter names.
    private mutating func readRedaction(_ field: ConfigurationValue) {
        guard case .list = field.value else {
            redactsAccessLog = field.value.boolValue ?? true
            if field.value.boolValue == nil {
                field.reportExpected("true or false", remedy: "for further parameters, write a list such as [email]")
            }
            return
        }
        redactedParameters = field.list(of: "query parameters", limit: 64).compactMap { name in
            // Names are compared by their letters alone.
            if name.value.scalar?.contains("*") == true {
                name.reportError("* is not a wildcard here; list each parameter by its whole name")
                return nil
            }
            return name.text(expecting: "a parameter name with ASCII letters, such as email") { text in
                text.contains { $0.isASCII && $0.isLetter }
            }
        }
    }
}

extension Configuration.Log.AccessDestination {
    /// Parses the required key `to`.
    static func read(_ section: ConfigurationSection) -> Self? {
        section.requiredField("to", hintIfMissing: "the log destination, such as stdout or /var/log/apus/access.log")
            .flatMap { read($0) }
    }

    static func read(_ field: ConfigurationValue) -> Self? {
        let expected = "off, stdout, syslog or the absolute path of a file"
        switch field.text(expecting: expected) {
        case nil: return nil
        case let text where text == "off" || field.isOff: return .off
        case "stdout": return .stdout
        // Use a placeholder; the server's address is filled in from the `syslog` section.
        case "syslog": return .syslog(Configuration.Syslog())
        case .some(let path) where path.hasPrefix("/") && path.contains("${"):
            field.reportError("must be a fixed path without variables; add an entry of 'outputs' for each host")
            return nil
        case .some(let path) where path.hasPrefix("/") && !path.hasSuffix("/") && NameSyntax.isPrintable(path):
            if field.report.host.hasUntrustedLink(path) {
                field.reportWarning(
                    "cannot write to \(DiagnosticFormatter.sanitized(path)): a symbolic link in it belongs neither to "
                        + "root, the node's user nor the owner of its target; if the link is intended, give it to root "
                        + "with chown --no-dereference"
                )
            } else {
                field.warnIfNotWritable(path)
            }
            return .file(path)
        default:
            field.reportExpected(expected)
            return nil
        }
    }
}

extension Configuration.Log.AccessFormat {
    /// The Combined Log Format of Apache and nginx.
    package static let combinedText: String =
        #"${client_ip} - ${user} [${time_clf}] "${request}" ${status} ${body_bytes_out} "${referer}" "${user_agent}""#
    static let combined = Self.template(Template(combinedText, isAccessLogFormat: true))
    /// The maximum number of variables per template, since each may expand to a long request value.
    private static let maxVariables = 64
    private static let variablesWithoutArgument: [String] =
        Template.LogVariable.allCases.map(\.rawValue) + Template.variablesWithoutArgument.map(\.name)
    /// The names of the variables that a format may use, with `NAME` in place of an argument.
    package static let variableNames: [String] =
        variablesWithoutArgument
        + ["header", "cookie", "query", "map", "client_header", "response_header", "backend_header"].map {
            "\($0):NAME"
        }

    static func read(_ field: ConfigurationValue) -> Self? {
        let expected = "json, combined or a template such as ${client_ip} ${status}"
        guard var text = field.text(expecting: expected) else { return nil }
        // Remove the trailing line feed that a YAML block scalar adds.
        if text.hasSuffix("\n") { text.removeLast() }
        switch text {
        case "json": return .json
        case "combined": return combined
        default: break
        }
        let foreign = NginxLogVariables.findNginxOrHAProxyVariables(in: text)
        guard text.contains("${") else {
            let near = NameSuggestion.closest(to: text, among: ["json", "combined"]).map {
                "did you mean \(DiagnosticFormatter.quoted($0))?"
            }
            field.reportExpected(expected, remedy: foreign.first.map(Self.variableSyntaxHint) ?? near)
            return nil
        }
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F || $0 == UInt8(ascii: "\t") }) else {
            field.reportError("must be one line without control characters other than tabs")
            return nil
        }
        for variable in foreign {
            field.reportWarning(
                "\(DiagnosticFormatter.quoted(variable.written)) is taken literally; \(Self.variableSyntaxHint(variable))"
            )
        }
        let template = Template(text, isAccessLogFormat: true)
        return isValid(template, at: field) ? .template(template) : nil
    }

    private static func variableSyntaxHint(_ variable: (written: String, name: String)) -> String {
        "write ${\(variable.name)} for \(DiagnosticFormatter.sanitized(variable.written))"
    }

    private static func isValid(_ template: Template, at field: ConfigurationValue) -> Bool {
        for name in template.unknownVariableNames {
            let near = NameSuggestion.closest(to: name, among: variablesWithoutArgument).map {
                "did you mean \(DiagnosticFormatter.quoted($0))?"
            }
            let all: String = variableNames.joined(separator: ", ")
            field.reportError(
                "\(DiagnosticFormatter.quoted("${\(name)}")) is not a known variable; \(near ?? "variables are \(all)")"
            )
        }
        field.checkMapReferences(in: template)
        for case .value(.group(let group), _) in template.parts {
            field.reportError("${\(group)} is a regex capture group, which a log format cannot use; remove it")
        }
        for case .loggedHeader(let header, _) in template.parts where header.name == "set-cookie" {
            field.reportWarning(
                "${\(header.source.rawValue):set-cookie} lets readers of the log take over sessions; remove it"
            )
        }
        let values = template.parts.count { if case .text = $0 { false } else { true } }
        if values > maxVariables { field.reportError("must have at most \(maxVariables) variables, got \(values)") }
        return template.unknownVariableNames.isEmpty
    }
}

/// Maps nginx `log_format` variables to their Apus equivalents.
private enum NginxLogVariables {
    private static let apusNamesByNginxName = [
        "status": "status", "request": "request", "request_method": "method", "request_uri": "target",
        "server_protocol": "protocol", "time_local": "time_clf", "time_iso8601": "time", "request_time": "total_s",
        "body_bytes_sent": "body_bytes_out", "bytes_sent": "bytes_out", "request_length": "bytes_in",
        "upstream_addr": "backend", "ssl_protocol": "tls_version", "http_user_agent": "user_agent",
        "http_referer": "referer", "remote_user": "user",
    ]

    /// Finds other proxies' variables in a log format and returns each with its Apus name.
    static func findNginxOrHAProxyVariables(in text: String) -> [(written: String, name: String)] {
        let own = text.matches(of: #/\$([a-z0-9_]+)/#).compactMap { match -> (String, String)? in
            apusNamesByNginxName[String(match.output.1)].map { (String(match.output.0), $0) }
        }
        let others = NginxHAProxyVariableHints.findNginxOrHAProxyVariables(in: text, hasCaptureGroups: false)
        return own + others.filter { other in !own.contains { $0.0 == other.written } }
    }
}
