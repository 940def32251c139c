import Base
import ConfigurationReader

/// Translates the health check options of an HAProxy backend into `health_check` settings.
struct HAProxyHealthCheck {
    private(set) var settings: Settings = Settings()
    /// The lines that are not translated, so that the check may pass where HAProxy's failed.
    private(set) var unsupportedLines: [HAProxyLine] = []
    /// The arguments of the `connect` rule, which override the servers' options.
    private(set) var connectOptions: [String] = ["default"]

    private static let typesByOption: [String: String] = [
        "option httpchk": "http", "option tcp-check": "tcp", "option redis-check": "redis",
        "option mysql-check": "mysql",
        "option pgsql-check": "postgresql", "option smtpchk": "smtp", "option ldap-check": "ldap",
        "option external-check": "tcp", "option ssl-hello-chk": "tcp", "option spop-check": "tcp",
    ]

    /// Translates the section's check, with the timing of `server`.
    init(_ section: HAProxySection, server: HAProxyServer) {
        settings["type"] = "tcp"
        if let option = section.lines.consume(where: { Self.typesByOption[$0.keyword] != nil }).last {
            readProtocol(option, section)
        }
        settings["interval"] = server.options["inter"].flatMap { DirectiveValueConverter.haproxyDuration.convert([$0]) }
        settings["timeout"] = section.lastLine(withKeyword: "timeout check").flatMap {
            DirectiveValueConverter.haproxyDuration.convert($0.arguments)
        }
        // The health check timeout defaults to the check interval.
        if settings["timeout"] == nil { settings["timeout"] = settings["interval"] }
        settings["healthy_threshold"] = server.options["rise"].map { .text($0) }
        settings["unhealthy_threshold"] = server.options["fall"].map { .text($0) }
    }

    /// The value of an option of the `connect` rule.
    func connectOption(_ name: String) -> String? { connectOptions.drop { $0 != name }.dropFirst().first }

    /// Sets the check's port if all servers share it, and otherwise each server's check port or address.
    mutating func assignTargets(to servers: inout [HAProxyServer]) {
        for (index, server) in servers.enumerated() {
            let trafficPort: String = String(server.address.split(separator: ":").last ?? "")
            let port: String = connectOption("port") ?? server.options["port"] ?? trafficPort
            if let host = connectOption("addr") ?? server.options["addr"], !server.address.hasPrefix(host + ":") {
                guard IPAddress(host) != nil else {
                    unsupportedLines.append(server.line)
                    continue
                }
                servers[index].checkTarget["check_address"] = .text(
                    host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
                )
            } else if port != trafficPort {
                servers[index].checkTarget["check_port"] = .text(port)
            }
        }
        guard let port = servers.first?.checkTarget["check_port"],
            servers.allSatisfy({ $0.checkTarget["check_port"] == port })
        else { return }
        settings["port"] = port
        for index in servers.indices { servers[index].checkTarget = Settings() }
    }

    private mutating func readProtocol(_ option: HAProxyLine, _ section: HAProxySection) {
        settings["type"] = Self.typesByOption[option.keyword].map { .text($0) }
        let argument: Setting? = option.arguments.dropFirst().first.map { .text($0) }
        switch option.keyword {
        case "option httpchk":
            let rules: [HAProxyLine] = readConnectRule(of: "http-check", in: section)
            let sends: [HAProxyLine] = rules.filter { $0.keyword == "http-check send" }
            unsupportedLines += sends.filter {
                $0 != sends[0] || !Set($0.words).isDisjoint(with: ["body", "body-lf", "uri-lf"])
            }
            settings = Self.httpCheckSettings(option, sends: sends.prefix(1))
            readHTTPExpectRules(rules.filter { $0.keyword == "http-check expect" })
            if section.lastLine(withKeyword: "http-check disable-on-404") != nil { settings["drain_statuses"] = "404" }
            // If only the body is tested, any status passes.
            if settings["expect"] != nil, unsupportedLines.isEmpty, rules.count == sends.count + 1 {
                settings["expected_statuses"] =
                    settings["drain_statuses"] == nil ? "200-599" : .list(["200-403", "405-599"])
            }
        case "option tcp-check": readSteps(readConnectRule(of: "tcp-check", in: section))
        case "option mysql-check", "option pgsql-check": settings["user"] = argument
        case "option smtpchk": settings["host"] = argument
        case "option external-check": unsupportedLines.append(option)
        default: break
        }
    }

    /// Reads the first `connect` rule of a rule set, and returns the `send` and `expect` rules of that connection.
    private mutating func readConnectRule(of ruleSet: String, in section: HAProxySection) -> [HAProxyLine] {
        func isRule(_ line: HAProxyLine) -> Bool {
            line.words[0] == ruleSet && line.keyword.contains(compiledOnce(#/ (connect|expect|send(?!-state))/#))
        }
        // A section's rules replace those of its defaults.
        var rules: [HAProxyLine] = (section.nonInheritedLines ?? []).filter(isRule)
        let all: [HAProxyLine] = section.lines.consume(where: isRule)
        if rules.isEmpty { rules = all }
        if let first = rules.first, first.words[1] == "connect" {
            connectOptions = rules.removeFirst().arguments
            if !Set(connectOptions).isDisjoint(with: ["via-socks4", "alpn", "proto"]) {
                unsupportedLines.append(first)
            }
        }
        unsupportedLines += rules.filter { $0.words[1] == "connect" }
        return Array(rules.prefix { $0.words[1] != "connect" })
    }

    /// Translates `option httpchk [METHOD] [URI] [VERSION [HEADERS]]` and `http-check send` into check settings.
    private static func httpCheckSettings(_ line: HAProxyLine, sends: ArraySlice<HAProxyLine>) -> Settings {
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
        for send in sends {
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

    /// Parses an `expect` rule, skipping the options that only affect logs and buffering.
    private static func expectation(of line: HAProxyLine) -> (kind: String, value: String, isNegated: Bool) {
        let options: Set<String> = [
            "min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error", "status-code",
        ]
        var words: ArraySlice<String> = line.arguments[...]
        while options.contains(words.first ?? "") { words = words.dropFirst(2) }
        let isNegated: Bool = words.first == "!"
        if isNegated { words.removeFirst() }
        return (words.first ?? "", words.dropFirst().first ?? "", isNegated)
    }

    private mutating func readHTTPExpectRules(_ rules: [HAProxyLine]) {
        settings["expected_statuses"] = "200-399"
        var accepted: [Int] = Array(200...599)
        for line in rules {
            let (kind, value, isNegated): (String, String, Bool) = Self.expectation(of: line)
            if kind == "status" {
                let ranges: [[Int]] = value.split(separator: ",").map {
                    $0.split(separator: "-").compactMap { Int($0) }
                }
                accepted.removeAll { status in
                    ranges.contains { ($0.first ?? 0) <= status && status <= ($0.last ?? 0) } == isNegated
                }
            } else if kind == "rstatus", let regex = try? Regex(value) {
                accepted.removeAll { String($0).contains(regex) == isNegated }
            } else {
                if !isNegated, settings["expect"] == nil, let payload = Self.payload(value, format: kind) {
                    settings["expect"] = payload
                } else {
                    unsupportedLines.append(line)
                }
                continue
            }
            let all: Set<Int> = Set(accepted)
            let starts: [Int] = accepted.filter { !all.contains($0 - 1) }
            let ends: [Int] = accepted.filter { !all.contains($0 + 1) }
            let ranges: [Setting] = zip(starts, ends).map { .text($0 == $1 ? "\($0)" : "\($0)-\($1)") }
            settings["expected_statuses"] = ranges.count == 1 ? ranges[0] : .list(ranges)
        }
    }

    private mutating func readSteps(_ rules: [HAProxyLine]) {
        var steps: [Setting] = []
        for line in rules {
            let isExpect: Bool = line.words[1] == "expect"
            let (kind, value, isNegated): (String, String, Bool) =
                isExpect ? Self.expectation(of: line) : (line.words[1], line.arguments.first ?? "", false)
            if !isNegated, let payload = Self.payload(value, format: kind) {
                steps.append([(isExpect ? "expect" : "send"): payload])
            } else {
                // The report must not quote a payload, which may contain a password.
                unsupportedLines.append(isExpect ? line : HAProxyLine(words: [line.keyword], position: line.position))
            }
        }
        if !steps.isEmpty { settings["steps"] = .list(steps) }
    }

    /// Translates the payload of a `send` or `expect` rule, or returns nil if its format is unsupported.
    private static func payload(_ text: String, format: String) -> Setting? {
        if format == "rstring" { return ["regex": .text(text)] }
        if ["binary", "send-binary"].contains(format) { return ["hex": .text(text)] }
        guard ["string", "send"].contains(format) else { return nil }
        let escapes: [Substring: UInt8] = ["r": 13, "n": 10, "t": 9]
        let bytes: [UInt8] = text.matches(of: compiledOnce(#/\\([rnt]|x[0-9a-fA-F]{2})|./#)).flatMap {
            match -> [UInt8] in
            guard let escape = match.output.1 else { return Array(match.output.0.utf8) }
            return [escapes[escape] ?? UInt8(escape.dropFirst(), radix: 16) ?? 0]
        }
        let isText: Bool = bytes.allSatisfy { 0x20...0x7E ~= $0 || [0x0A, 0x0D].contains($0) }
        let digits: String = bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        return isText ? .text(String(decoding: bytes, as: UTF8.self)) : ["hex": .text(digits)]
    }
}
