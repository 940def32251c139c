import ApusConfiguration
import Base
import ConfigurationReader

/// Parses HAProxy conditions, which combine named ACLs and anonymous ACLs in braces.
struct HAProxyConditionParser {
    let diagnostics: ImportDiagnosticCollector
    /// Reads the lines of an ACL pattern file, or returns nil if the file is missing.
    let readPatternFile: (String) -> [String]?
    /// Collects the Apus `maps` entries that are generated to express HAProxy conditions.
    let mapTranslator: HAProxyMapTranslator
    /// The definitions of the section's ACLs, by name.
    ///
    /// An ACL with several `acl` lines matches if any line does.
    private var aclDefinitionsByName: [String: [[String]]] = [:]
    /// The file and line where the HAProxy section begins.
    private let sectionPosition: FilePosition
    /// Whether the section is in TCP mode.
    private let isTCPMode: Bool
    /// The names by which `nbsrv` refers to the section and to the backends that it routes to.
    private let targetBackends: Set<String>
    /// Returns the pool of a backend if `pools_down` can test it for the current rule.
    var monitoredPool: (String) -> String? = { _ in nil }
    /// Whether the section computes a backend's name from the SNI name, so that its rules must test that name too.
    private let routesBySNI: Bool

    init(
        _ section: HAProxySection,
        diagnostics: ImportDiagnosticCollector,
        maps: HAProxyMapTranslator,
        readPatternFile: @escaping (String) -> [String]?
    ) {
        self.mapTranslator = maps
        self.diagnostics = diagnostics
        self.readPatternFile = readPatternFile
        sectionPosition = section.position
        isTCPMode = section.listenerKind == .tcp
        targetBackends = section.backendNames.union(["", section.name])
        routesBySNI = targetBackends.contains { $0.contains("%[ssl_fc_sni") }
        for line in section.lines {
            if line.keyword == "acl", let name = line.arguments.first {
                aclDefinitionsByName[name, default: []].append(Array(line.arguments.dropFirst()))
            }
        }
    }

    /// The condition after `if` or `unless`; always true when there is none.
    func condition(of line: HAProxyLine) -> ConditionExpression {
        guard let index = line.words.lastIndex(where: { $0 == "if" || $0 == "unless" }) else { return .constant(true) }
        let condition = parseExpression(Array(line.words[(index + 1)...]))
        return line.words[index] == "unless" ? .not(condition) : condition
    }

    private func parseExpression(_ words: [String]) -> ConditionExpression {
        var alternatives: [[ConditionExpression]] = [[]]
        var index = 0
        while index < words.count {
            var word = words[index]
            index += 1
            if word == "||" || word.lowercased() == "or" {
                alternatives.append([])
                continue
            }
            if word == "&&" || word.lowercased() == "and" { continue }
            var isNegated = false
            while word.hasPrefix("!") {
                isNegated.toggle()
                word.removeFirst()
                if word.isEmpty, index < words.count {
                    word = words[index]
                    index += 1
                }
            }
            let part: ConditionExpression
            if word == "{" {
                let end = words[index...].firstIndex(of: "}") ?? words.count
                part = parseACL(Array(words[index..<end]))
                index = end + 1
            } else {
                part = aclDefinitionsByName[word].map { .any($0.map(parseACL)) } ?? predefinedACL(word)
            }
            alternatives[alternatives.count - 1].append(isNegated ? .not(part) : part)
        }
        return .any(alternatives.map { .all($0) })
    }

    /// The condition for one of HAProxy's predefined ACLs, such as `HTTP`.
    private func predefinedACL(_ name: String) -> ConditionExpression {
        switch name {
        case "HTTP" where isTCPMode: .not(.condition(.clientHello, [.anything]))
        case "TRUE", "HTTP", "WAIT_END": .constant(true)
        case "FALSE": .constant(false)
        case "LOCALHOST": .condition(.client, [.exact("127.0.0.0/8")])
        case "HTTP_URL_SLASH", "HTTP_URL_ABS", "HTTP_URL_STAR": .unknown(name)
        case "METH_GET": .condition(.method, [.exact("GET"), .exact("HEAD")])
        case _ where name.hasPrefix("METH_"): .condition(.method, [.exact(String(name.dropFirst(5)))])
        default: .unknown(name)
        }
    }

    /// Parses one ACL test, which consists of a sample fetch, flags and patterns.
    private func parseACL(_ words: [String]) -> ConditionExpression {
        guard let first = words.first else { return .unknown("") }
        if let variable = words.lazy.compactMap({ $0.firstMatch(of: compiledOnce(#/\$\{env:(\w+).*?\}/#))?.output.1 })
            .first
        {
            diagnostics.add(
                .notImported,
                "$\(variable)",
                at: sectionPosition,
                "an ACL uses this environment variable: set it and import again"
            )
            return .unknown(words.joined(separator: " "))
        }
        var fetch = HAProxySampleFetch(first)
        var ignoresCase = fetch.converters.contains { $0 == "lower" || $0 == "upper" }
        var values: [String] = []
        var rest = words.dropFirst()
        while let word = rest.popFirst() {
            switch word {
            case "-i": ignoresCase = true
            case "-m": fetch.matchMethod = rest.popFirst()
            case "-u": rest = rest.dropFirst()
            case "-n", "-M", "--": break
            case "-f":
                guard let path = rest.popFirst(), let patterns = readPatternFile(path) else {
                    return .unknown(words.joined(separator: " "))
                }
                values += patterns
            default: values.append(word)
            }
        }
        if values.isEmpty, words.contains("-f") { return .constant(false) }
        return specialCaseCondition(for: fetch, aclValues: values) ?? condition(
            for: fetch,
            aclValues: values,
            ignoresCase: ignoresCase
        )
            ?? conditionUsingGeneratedMap(for: fetch, aclValues: values, ignoresCase: ignoresCase)
            ?? .unknown(words.joined(separator: " "))
    }

    /// Translates the sample fetches that need special handling.
    ///
    /// Returns nil for all others.
    private func specialCaseCondition(for fetch: HAProxySampleFetch, aclValues values: [String]) -> ConditionExpression?
    {
        guard fetch.converters.isEmpty else { return nil }
        let isFalse = ["0", "false"].contains(values.first)
        switch fetch.name {
        case "ssl_fc": return isFalse ? .not(.secure) : .secure
        case "dst_port":
            guard values.allSatisfy({ $0 == "eq" || Int($0) != nil }) else {
                return .unknown("dst_port " + values.joined(separator: " "))
            }
            return .any(values.compactMap(Int.init).map { .port($0) })
        case "req_ssl_hello_type", "req.ssl_hello_type", "req_ssl_ver", "req.ssl_ver":
            guard isTCPMode else { return .constant(true) }
            let speaks = ConditionExpression.condition(.clientHello, [.anything])
            return isFalse ? .not(speaks) : speaks
        case "req.proto_http", "req_proto_http":
            return isTCPMode ? .not(.condition(.clientHello, [.anything])) : .constant(true)
        // Apus cannot match on payload bytes, so translate a test for the SSH banner as "the client sent no TLS ClientHello".
        case "payload" where isTCPMode, "req.payload" where isTCPMode:
            let isSSH = values.allSatisfy { $0.hasPrefix("SSH-") || $0.lowercased().hasPrefix("5353482d") }
            return isSSH && !values.isEmpty ? .not(.condition(.clientHello, [.anything])) : nil
        case "req_len", "req.len": return .constant(!isFalse)
        case "always_true", "wait_end": return .constant(!isFalse)
        case "always_false": return .constant(isFalse)
        // The verification result is always 0 (success), because Apus has already rejected invalid client certificates.
        case "ssl_c_verify": return .constant(isFalse)
        case "ssl_c_used", "ssl_fc_has_crt":
            let isUsed = ConditionExpression.condition(.header("x-forwarded-client-cert"), [.anything])
            return isFalse ? .not(isUsed) : isUsed
        case "nbsrv", "srv_is_up": return serverStateCondition(for: fetch, aclValues: values)
        default: return nil
        }
    }

    /// Translates `nbsrv` or `srv_is_up` into a test for an outage, or else assumes that the servers are up.
    ///
    /// In TCP mode, the condition may elect a writer. It is unknown unless it only tests whether a target has any server.
    private func serverStateCondition(for fetch: HAProxySampleFetch, aclValues values: [String])
        -> ConditionExpression
    {
        let testsForOutage: Bool = ["0", "eq 0", "le 0", "lt 1", "gt 0", "ge 1"].contains(values.joined(separator: " "))
        if isTCPMode, !(testsForOutage && targetBackends.contains(fetch.argument)) { return .unknown(fetch.name) }
        let wantsFew =
            ["lt", "le"].contains(values.first) || values.last == "0" && !["gt", "ge"].contains(values.first)
        if fetch.name == "nbsrv", testsForOutage, let pool = monitoredPool(fetch.argument) {
            return .condition(RequestCondition(subject: .poolDown(pool), patterns: [.anything], isNegated: !wantsFew))
        }
        let advice = "the condition assumes that backends are up; for failover, add backends with backup: true"
        diagnostics.add(
            .changed,
            "\(fetch.name)(\(fetch.argument)) \(values.joined(separator: " "))",
            at: sectionPosition,
            advice
        )
        return .constant(!wantsFew)
    }

    /// Uses a generated map to test a sample that routes cannot match directly.
    private func conditionUsingGeneratedMap(
        for fetch: HAProxySampleFetch,
        aclValues values: [String],
        ignoresCase: Bool
    )
        -> ConditionExpression?
    {
        let method = fetch.matchMethod ?? "str"
        var fetch = fetch
        fetch.converters.removeAll { ["lower", "upper"].contains($0) }
        guard !["hdr_ip", "int", "bool", "ip", "len"].contains(where: { fetch.name.hasSuffix($0) || method == $0 }),
            let name = HAProxyFormatTranslator.variableName(of: fetch, mapTranslator)
        else { return nil }
        if name.hasPrefix("map:"), method == "found" { return .condition(.map(String(name.dropFirst(4))), [.anything]) }
        let key =
            HAProxyFormatTranslator.fetchesIncludingQuery.contains(fetch.name)
            ? "${\(name)}" + HAProxyFormatTranslator.querySuffixTemplate(mapTranslator) : "${\(name)}"
        let patterns = values.map { pattern($0, matchMethod: method, ignoresCase: false).regex }
        let whole = method == "found" || values.isEmpty ? "." : "^(?:\(patterns.joined(separator: "|")))$"
        let mapName = mapTranslator.generatedMaps.registerMap(
            key: key,
            matching: (ignoresCase ? "(?i)" : "") + whole,
            value: "1",
            preferredName: "is-\(fetch.name)"
        )
        return .condition(.map(mapName), [.anything])
    }

    private func condition(for fetch: HAProxySampleFetch, aclValues values: [String], ignoresCase: Bool)
        -> ConditionExpression?
    {
        // ACLs often use `hdr_cnt` only to test whether a header is present.
        if ["req.hdr_cnt", "hdr_cnt"].contains(fetch.name) {
            let isNone = ["0"] == values || ["eq", "0"] == values || ["lt", "1"] == values
            let name = fetch.argument.lowercased()
            // A WebSocket handshake has each `Sec-WebSocket-*` header once, so treat a test for a count of 1 as a test for presence.
            let isOnce = name.hasPrefix("sec-websocket-") && [["1"], ["eq", "1"]].contains(values)
            let isAny = isOnce || [["gt", "0"], ["ge", "1"]].contains(values)
            let field = RequestCondition.Subject.header(name)
            return isNone ? .not(.condition(field, [.anything])) : isAny ? .condition(field, [.anything]) : nil
        }
        var known = fetch.requestAttribute
        // In HTTP mode, translate a test of the SNI name into a test of the Host header, which normally has the same name.
        if known == .serverName, !isTCPMode { known = routesBySNI ? .map(mapTranslator.serverNameMap) : .host }
        // These HAProxy sample fetches include the query string, so only a prefix match can be translated to a path
        // match.
        if HAProxyFormatTranslator.fetchesIncludingQuery.contains(fetch.name),
            fetch.matchMethod != "beg" || values.contains(where: { $0.contains("?") })
        {
            return nil
        }
        if known == .path, let length = Self.patternForLengthTest(of: fetch, aclValues: values) {
            return .condition(.path, [length])
        }
        guard let subject = known ?? mapTranslator.mapName(of: fetch).map({ .map($0) }) else { return nil }
        if fetch.matchMethod == "found" { return .condition(subject, [.anything]) }
        if ["bool", "int", "len", "ip", "bin"].contains(fetch.matchMethod) { return nil }
        // A client can put any address in a header, so this is not a test of the client's IP.
        if fetch.name.hasSuffix("hdr_ip") { return nil }
        guard !values.isEmpty else { return .condition(subject, [.anything]) }
        if subject == .client { return .condition(.client, values.map { .exact(CIDRNotation.clearingHostBits($0)) }) }
        let ignoresCase = ignoresCase && subject != .host && subject != .serverName && subject != .method
        var patterns = values.map { pattern($0, matchMethod: fetch.matchMethod ?? "str", ignoresCase: ignoresCase) }
        if [.host, .serverName].contains(subject) { patterns = patterns.flatMap(\.hostnamePatterns) }
        if subject == .serverName {
            patterns = patterns.flatMap {
                $0.kind == .suffix && !$0.text.hasPrefix(".")
                    ? [.exact($0.text), StringMatchPattern(kind: .suffix, text: "." + $0.text)] : [$0]
            }
        }
        if subject == .host, HAProxySampleFetch.portStrippingConverters.isDisjoint(with: fetch.converters) {
            return .condition(.host, StringMatchPattern.hostMatchPatterns(fromHostHeaderPatterns: patterns))
        }
        guard case .header(let name) = subject, Self.listValuedHeaders.contains(name) else {
            return .condition(subject, patterns)
        }
        return .condition(subject, patterns.map(Self.listElementPattern))
    }

    /// The pattern for a length test such as `gt 60`, or nil for other tests.
    private static func patternForLengthTest(of fetch: HAProxySampleFetch, aclValues values: [String])
        -> StringMatchPattern?
    {
        guard fetch.matchMethod == "len", values.count == 2, let count = Int(values[1]), count >= 0, count < 60_000
        else {
            return nil
        }
        let quantifiers = [
            "gt": "{\(count + 1),}", "ge": "{\(count),}", "lt": "{0,\(max(count - 1, 0))}", "le": "{0,\(count)}",
            "eq": "{\(count)}",
        ]
        return quantifiers[values[0]].map { StringMatchPattern(kind: .whole, text: "." + $0) }
    }

    /// List-valued headers, which HAProxy compares element by element.
    private static let listValuedHeaders: Set = [
        "connection", "upgrade", "accept", "accept-encoding", "accept-language", "cache-control", "via",
        "x-forwarded-for",
    ]

    /// Extends a denial to the elements of every header that it tests, so that a comma cannot evade it.
    static func matchingListElements(in denial: ConditionExpression) -> ConditionExpression {
        denial.replacingTests { test, isPositive in
            guard isPositive, case .header = test.subject else { return nil }
            return .condition(test.subject, test.patterns.map(listElementPattern))
        }
    }

    /// Adapts a pattern to match any element of a comma-separated list.
    private static func listElementPattern(_ pattern: StringMatchPattern) -> StringMatchPattern {
        let isAnchored: Bool = pattern.kind == .regexSearch && pattern.text.contains { "^$".contains($0) }
        guard isAnchored || [.exact, .prefix, .suffix].contains(pattern.kind) else { return pattern }
        let whole: String = StringMatchPattern(kind: pattern.kind, text: pattern.text).regex
        let element: String =
            isAnchored ? "(?:\(whole))" : pattern.kind == .prefix ? "\(whole.dropLast(2))[^,]*" : whole
        let text = #"(?:.*,\s*)?\#(element)(?:\s*,.*)?"#
        return StringMatchPattern(kind: .whole, text: text, ignoresCase: pattern.ignoresCase)
    }

    private func pattern(_ value: String, matchMethod: String, ignoresCase: Bool) -> StringMatchPattern {
        let text = RegexEscaper.escaped(value)
        var pattern: StringMatchPattern
        switch matchMethod {
        case "beg": pattern = StringMatchPattern(kind: .prefix, text: value)
        case "end": pattern = StringMatchPattern(kind: .suffix, text: value)
        case "sub": pattern = StringMatchPattern(kind: .substring, text: value)
        case "reg": pattern = StringMatchPattern(kind: .regexSearch, text: value)
        case "dir": pattern = StringMatchPattern(kind: .regexSearch, text: "(^|/)\(text)(/|$)")
        case "dom": pattern = StringMatchPattern(kind: .regexSearch, text: "(^|[./:?])\(text)([./:?]|$)")
        default: pattern = .exact(value)
        }
        pattern.ignoresCase = ignoresCase
        return pattern
    }
}
