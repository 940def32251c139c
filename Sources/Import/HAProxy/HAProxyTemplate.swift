import ApusConfiguration

/// Translates HAProxy format strings into Apus templates.
enum HAProxyTemplate {
    /// Maps HAProxy sample fetches to the equivalent Apus variables.
    private static let variableNames = [
        "src": "client_ip", "src_port": "client_port", "dst_port": "port", "path": "path", "query": "query",
        "url": "path", "pathq": "path", "capture.req.uri": "path",
        "unique-id": "request_id", "ssl_c_s_dn": "certificate_subject", "uuid": "request_id", "hdr(host)": "host",
        "req.hdr(host)": "host", "ci": "client_ip", "cp": "client_port", "fp": "port", "ID": "request_id",
        "HP": "path", "HPO": "path", "HU": "path",
    ]
    /// Samples that include both the path and the query.
    static let samplesWithQuery: Set = ["url", "pathq", "capture.req.uri", "HU"]

    /// A template that expands to `?` and the query, or to nothing if there is no query.
    static func querySuffixTemplate(_ maps: HAProxyMaps) -> String {
        "${map:\(maps.generatedMaps.registerMap(of: "${query}", matching: "^(.+)$", "?${1}", as: "query"))}"
    }

    /// Replaces samples with Apus variables.
    ///
    /// Returns nil if a sample is unsupported.
    ///
    /// `maps`: Collects any generated maps.
    static func template(_ text: String, _ maps: HAProxyMaps) -> String? {
        var written = ""
        var rest = text[...]
        while let match = rest.firstMatch(
            of: #/%(?:(%)|(?:\{([^}]*)\})?(?:\[((?:[^\[\]]|\[[^\]]*\])*)\]|([a-zA-Z]+)))/#
        ) {
            written += rest[..<match.range.lowerBound]
            let output = match.output
            if output.1 != nil {
                written += "%"
            } else if let value = value(of: HAProxyFetch(String(output.3 ?? output.4 ?? "")), maps) {
                let isQuoted = output.2?.contains("+Q") ?? false
                written += isQuoted ? "\"\(value)\"" : value
            } else {
                return nil
            }
            rest = rest[match.range.upperBound...]
        }
        return written + rest
    }

    /// A sample as a `${}` variable or a constant, or nil if it is unsupported.
    private static func value(of fetch: HAProxyFetch, _ maps: HAProxyMaps) -> String? {
        if fetch.converters.isEmpty {
            switch fetch.name {
            case "str": return fetch.argument
            case "int" where Int(fetch.argument) != nil: return fetch.argument
            // Clients with an invalid certificate have already been rejected.
            case "ssl_c_verify": return "0"
            case "HQ": return querySuffixTemplate(maps)
            default: break
            }
        }
        return variableName(of: fetch, maps).map {
            "${\($0)}" + (samplesWithQuery.contains(fetch.name) ? querySuffixTemplate(maps) : "")
        }
    }

    /// The Apus variable name for a sample, or nil if there is none.
    static func variableName(of fetch: HAProxyFetch, _ maps: HAProxyMaps) -> String? {
        if fetch.converters.last?.hasPrefix("map") ?? false { return maps.mapName(of: fetch).map { "map:\($0)" } }
        if let changed = regsubConverter(fetch, maps) ?? fieldConverter(fetch, maps) { return changed }
        // Hosts are case-insensitive, and `${host}` has no port.
        let isHost = fetch.conditionSubject == .host
        guard fetch.converters.allSatisfy({ $0 == "url_dec" || isHost }) else { return nil }
        let plain = fetch.argument.isEmpty ? fetch.name : "\(fetch.name)(\(fetch.argument.lowercased()))"
        if let name = variableNames[plain] { return name }
        if let generatedMaps = derivedMap(fetch, maps.generatedMaps) { return "map:\(generatedMaps)" }
        switch fetch.conditionSubject {
        case .header(let name) where !name.isEmpty && !fetch.name.hasPrefix("ssl_"): return "header:\(name)"
        case .cookie(let name) where !name.isEmpty: return "cookie:\(name)"
        case .query(let name) where !name.isEmpty: return "query:\(name)"
        default: return nil
        }
    }

    /// Generates a map that derives the sample from another variable.
    private static func derivedMap(_ fetch: HAProxyFetch, _ generatedMaps: GeneratedMaps) -> String? {
        switch fetch.name {
        case "ssl_fc":
            return generatedMaps.registerMap(of: "${scheme}", matching: "^https$", "1", else: "0", as: "ssl-fc")
        case "ssl_c_used", "ssl_fc_has_crt":
            return generatedMaps.registerMap(
                of: "${certificate_subject}",
                matching: ".",
                "1",
                else: "0",
                as: "ssl-c-used"
            )
        case "ssl_c_s_dn":
            // The argument selects one attribute of the distinguished name, such as CN.
            guard let part = fetch.argument.wholeMatch(of: #/([A-Za-z]+)(?:,1)?/#)?.output.1.uppercased() else {
                return nil
            }
            let expression = #"(?:^|,)\#(part)=((?:[^,\\]|\\.)+)"#
            return generatedMaps.registerMap(
                of: "${certificate_subject}",
                matching: expression,
                "${1}",
                as: "ssl-c-\(part.lowercased())"
            )
        default: return nil
        }
    }

    /// Translates a `field` or `word` converter.
    ///
    /// Indices start at 1, and -1 is the last.
    private static func fieldConverter(_ fetch: HAProxyFetch, _ maps: HAProxyMaps) -> String? {
        guard fetch.conditionSubject != .host,
            let match = fetch.converters.last?.wholeMatch(of: #/(field|word)\((-1|\d{1,2}),(.)\)/#),
            let number = Int(match.output.2), number != 0
        else { return nil }
        var source = fetch
        source.converters.removeLast()
        guard let name = variableName(of: source, maps) else { return nil }
        let separator = Pattern.escaped(String(match.output.3))
        let other = #"[^\#("^-]\\".contains(match.output.3) ? "\\" : "")\#(match.output.3)]"#
        // `word` treats consecutive separators as one.
        let (start, part, end) =
            match.output.1 == "word"
            ? ("^\(separator)*", other + "+", separator + "+") : ("^", other + "*", separator)
        let expression = number < 0 ? "(\(part))$" : "\(start)(?:\(part)\(end)){\(number - 1)}(\(part))"
        let wanted = "\(fetch.name)-\(abs(number))"
        return "map:" + maps.generatedMaps.registerMap(of: "${\(name)}", matching: expression, "${1}", as: wanted)
    }

    /// Translates a `regsub` converter.
    private static func regsubConverter(_ fetch: HAProxyFetch, _ maps: HAProxyMaps) -> String? {
        guard let last = fetch.converters.last, last.hasPrefix("regsub("), last.hasSuffix(")") else { return nil }
        let words = HAProxyFetch.splitAtCommas(String(last.dropFirst(7).dropLast()))
        var source = fetch
        source.converters.removeLast()
        // The `g` flag would need repeated substitution, which is unsupported.
        guard words.count >= 2, words.dropFirst(2).first?.contains("g") != true,
            let name = variableName(of: source, maps)
        else {
            return nil
        }
        let flags = words.dropFirst(2).first?.contains("i") ?? false ? "(?i)" : ""
        let expression = words[0]
        let groups = RegexCaptureGroups.count(in: expression)
        let (before, behind) = (expression.hasPrefix("^") ? "" : "^(.*?)", expression.hasSuffix("$") ? "" : "(.*)$")
        let shift = before.isEmpty ? 0 : 1
        let target = words[1].replacing(#/\\(\d)/#) { "${\((Int($0.output.1) ?? 0) + shift)}" }
        let value = (shift == 1 ? "${1}" : "") + target + (behind.isEmpty ? "" : "${\(groups + shift + 1)}")
        let whole = flags + before + (shift == 1 ? "(?:\(expression))" : expression) + behind
        return "map:"
            + maps.generatedMaps.registerMap(
                of: "${\(name)}",
                matching: whole,
                value,
                else: "${\(name)}",
                as: "changed"
            )
    }
}
