import ApusConfiguration

/// Translates the health check options of an HAProxy backend into `health_check` settings.
struct HAProxyHealthCheck {
    /// The `health_check` settings, or nil if no server is checked.
    private(set) var settings: Settings?

    init(_ section: HAProxySection, servers: [HAProxyServer], diagnostics: ImportDiagnosticCollector) {
        guard let server = servers.first(where: \.hasHealthCheck) else { return }
        let http = section.lastLine(withKeyword: "option httpchk")
        var settings =
            http.map { Self.httpCheckSettings($0, section) } ?? Settings(entries: [.init(key: "type", value: "tcp")])
        if http == nil, section.lastLine(withKeyword: "option redis-check") != nil {
            (settings["send"], settings["expect"]) = ("PING\r\n", "+PONG")
        }
        if http == nil, section.lastLine(withKeyword: "option tcp-check") != nil {
            Self.readTCPCheck(section, &settings, diagnostics)
        }
        if http != nil { Self.readExpectRules(section, &settings, diagnostics) }
        let time = { (name: String) in
            server.options[name].flatMap { DirectiveValueConverter.haproxyDuration.convert([$0]) }
        }
        settings["interval"] = time("inter")
        settings["timeout"] = section.lastLine(withKeyword: "timeout check").flatMap {
            DirectiveValueConverter.haproxyDuration.convert($0.arguments)
        }
        // The health check timeout defaults to the check interval.
        if settings["timeout"] == nil { settings["timeout"] = settings["interval"] }
        settings["healthy_threshold"] = server.options["rise"].map { .text($0) }
        settings["unhealthy_threshold"] = server.options["fall"].map { .text($0) }
        readCheckAddressAndTLS(server, &settings, diagnostics)
        for option in ["fastinter", "downinter"] where server.options[option] != nil {
            let text = "\(option) of server \(server.name)"
            diagnostics.add(
                .changed,
                text,
                at: server.line.position,
                "Apus checks unhealthy backends at the normal interval"
            )
        }
        for other in servers where other.hasHealthCheck && other.healthCheckOptions != server.healthCheckOptions {
            let text = "check of server \(other.name)"
            diagnostics.add(
                .changed,
                text,
                at: other.line.position,
                "the whole pool uses the health check of \(server.name)"
            )
        }
        self.settings = settings
    }

    /// Imports the check's address, port and TLS options.
    private func readCheckAddressAndTLS(
        _ server: HAProxyServer,
        _ settings: inout Settings,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        if let host = server.options["addr"] {
            let advice = "Apus health checks use the backend's address"
            diagnostics.add(.changed, "addr \(host) of server \(server.name)", at: server.line.position, advice)
        }
        let serverPort = server.address.split(separator: ":").last.map(String.init)
        guard let port = server.options["port"], port != serverPort else {
            guard server.valuelessOptions.contains("check-ssl"), !server.valuelessOptions.contains("ssl") else {
                return
            }
            return fallBackToTCPCheck(server, &settings, diagnostics)
        }
        settings["port"] = .text(port)
        // Apus does not use TLS for health checks on a separate port, so reduce `check-ssl` to a TCP connect check.
        if server.valuelessOptions.contains("check-ssl") { fallBackToTCPCheck(server, &settings, diagnostics) }
    }

    private func fallBackToTCPCheck(
        _ server: HAProxyServer,
        _ settings: inout Settings,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        let advice = "Apus cannot use TLS for this health check, so it only tests that a TCP connection opens"
        diagnostics.add(.changed, "check-ssl of server \(server.name)", at: server.line.position, advice)
        for key in ["method", "path", "host", "headers", "expected_statuses", "send", "expect"] { settings[key] = nil }
        settings["type"] = "tcp"
    }

    /// Translates `option httpchk [METHOD] [URI] [VERSION [HEADERS]]` and `http-check send` into check settings.
    private static func httpCheckSettings(_ line: HAProxyLine, _ section: HAProxySection) -> Settings {
        var settings = Settings()
        var method = line.arguments.count > 1 ? line.arguments[0] : nil
        var path = line.arguments.count > 1 ? line.arguments[1] : line.arguments.first
        var headers: [(String, String)] = []
        // Header fields may follow the version: HTTP/1.1\r\nHost:\ www.
        let version = line.arguments.dropFirst(2).joined(separator: " ").replacing("\\r\\n", with: "\n")
        for header in version.split(separator: "\n").dropFirst() {
            let parts = header.split(separator: ":", maxSplits: 1).map { String($0.drop { $0 == " " }) }
            if parts.count == 2 { headers.append((parts[0], parts[1])) }
        }
        for send in section.allLines(withKeyword: "http-check send") {
            var words = send.arguments[...]
            while let word = words.popFirst() {
                switch word {
                case "meth": method = words.popFirst()
                case "uri", "uri-lf": path = words.popFirst()
                case "hdr":
                    if let name = words.popFirst(), let value = words.popFirst() { headers.append((name, value)) }
                default: _ = words.popFirst()
                }
            }
        }
        // HAProxy's default method is OPTIONS.
        if method != "GET" { settings["method"] = .text(method ?? "OPTIONS") }
        settings["path"] = .text(path ?? "/")
        for (name, value) in headers where name.lowercased() != "connection" {
            if name.lowercased() == "host" {
                settings["host"] = .text(value)
            } else {
                settings[["headers", name]] = .text(value)
            }
        }
        return settings
    }

    private static func readExpectRules(
        _ section: HAProxySection,
        _ settings: inout Settings,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        settings["expected_statuses"] = "200-399"
        for line in section.allLines(withKeyword: "http-check expect") {
            let words = line.arguments.filter { !["comment", "!"].contains($0) }
            let value = words.dropFirst().joined(separator: " ")
            switch words.first {
            case _ where line.arguments.contains("!"):
                diagnostics.add(
                    .notImported,
                    line.text,
                    at: line.position,
                    "unsupported expect rule: set health_check.expect to the required content"
                )
            case "status":
                let statuses = value.split(separator: ",").map { Setting.text(String($0)) }
                settings["expected_statuses"] = statuses.count == 1 ? statuses[0] : .list(statuses)
            case "string": settings["expect"] = .text(value)
            case "rstring": settings["expect.regex"] = .text(value)
            case "rstatus":
                let digit = value.drop { !$0.isNumber }.prefix(1)
                settings["expected_statuses"] = .text("\(digit)00-\(digit)99")
            default: diagnostics.add(.notImported, line.text, at: line.position, "set health_check.expect")
            }
        }
    }

    /// Imports `tcp-check send` and the last `tcp-check expect`.
    private static func readTCPCheck(
        _ section: HAProxySection,
        _ settings: inout Settings,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        let expected = section.allLines(withKeyword: "tcp-check expect")
        guard let last = expected.last else { return }
        guard let response = decodeTCPCheckPayload(last.arguments.dropFirst(), format: last.arguments.first ?? "")
        else {
            diagnostics.add(.changed, last.text, at: last.position, "Apus health checks only open a connection")
            return
        }
        let sent = section.lines.filter { $0.keyword.hasPrefix("tcp-check send") }.compactMap { line in
            decodeTCPCheckPayload(
                line.arguments.prefix(1),
                format: line.keyword == "tcp-check send" ? "string" : "binary"
            )
        }.flatMap { $0 }
        if !sent.isEmpty { setPayload(sent, forKey: "send", in: &settings) }
        setPayload(response, forKey: "expect", in: &settings)
        for other in expected.dropLast() {
            diagnostics.add(
                .changed,
                other.text,
                at: other.position,
                "only the last 'tcp-check expect' rule is imported"
            )
        }
    }

    /// Decodes the payload of a `tcp-check` line.
    ///
    /// Returns nil for a regex.
    private static func decodeTCPCheckPayload(_ words: ArraySlice<String>, format: String) -> [UInt8]? {
        let text = words.joined(separator: " ")
        switch format {
        case "string":
            return Array(
                text.replacing("\\r", with: "\r").replacing("\\n", with: "\n").replacing("\\0", with: "\0").utf8
            )
        case "binary":
            let digits = text.compactMap(\.hexDigitValue)
            return stride(from: 0, to: digits.count - 1, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
        default: return nil
        }
    }

    private static func setPayload(_ bytes: [UInt8], forKey key: String, in settings: inout Settings) {
        let isText = bytes.allSatisfy { 0x20...0x7E ~= $0 || [0x0A, 0x0D].contains($0) }
        let digits = bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        settings[key] = isText ? .text(String(decoding: bytes, as: UTF8.self)) : ["hex": .text(digits)]
    }
}
