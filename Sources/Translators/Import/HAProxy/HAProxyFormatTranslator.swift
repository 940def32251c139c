import ApusConfiguration
import Base
import ConfigurationReader

/// Translates HAProxy format strings into Apus templates.
enum HAProxyFormatTranslator {
    /// A piece of a format string.
    enum Part {
        case literal(Substring)
        /// An alias or a sample fetch, and whether `+Q` puts quotes around it.
        case fetch(String, isQuoted: Bool)
    }

    /// The name under which `%Ts.%ms` is translated as one value.
    private static let preciseTimeFetch: String = "Ts.ms"
    /// The aliases for numbers, dates and states, which `+Q` does not affect.
    private static let unquotedAliases: Set<String> = [
        "B", "ST", "U", "T", "Ta", "Tc", "Td", "Th", "Ti", "Tl", "Tq", "TR", "Tr", "Ts", "Tt", "Tu", "Tw", "ac", "bc",
        "bp", "bq", "cp", "fc", "fp", "lc", "ms", "pid", "rc", "rt", "sc", "sp", "sq", "t", "tr", "trg", "trl", "ts",
        "tsc",
    ]
    /// Maps HAProxy sample fetches to the equivalent Apus variables.
    private static let variableNamesByFetch = [
        "src": "client_ip", "src_port": "client_port", "dst_port": "port", "path": "path", "query": "query",
        "url": "path", "pathq": "path", "capture.req.uri": "path",
        "unique-id": "request_id", "ssl_c_s_dn": "certificate_subject", "uuid": "request_id", "hdr(host)": "host",
        "req.hdr(host)": "host", "ci": "client_ip", "cp": "client_port", "fp": "port", "ID": "request_id",
        "HP": "path", "HPO": "path", "HU": "path",
        "method": "request:method", "capture.req.method": "request:method", "HM": "request:method",
        "ssl_fc_protocol": "tls:version", "sslv": "tls:version",
        "ssl_fc_sni": "tls:sni", "hostname": "node:name", "H": "node:name", preciseTimeFetch: "time:unix",
    ]
    /// HAProxy sample fetches whose value includes both the path and the query.
    static let fetchesIncludingQuery: Set = ["url", "pathq", "capture.req.uri", "HU"]

    /// A template that expands to `?` and the query, or to nothing if there is no query.
    static func querySuffixTemplate(_ maps: HAProxyMapTranslator) -> String {
        "${map:\(maps.generatedMaps.registerMap(key: "${query}", matching: "^(.+)$", value: "?${1}", preferredName: "query"))}"
    }

    /// Replaces HAProxy sample fetches with Apus variables.
    ///
    /// Returns nil if one is unsupported.
    ///
    /// `mapTranslator`: Collects any generated maps.
    static func translateFormatString(_ text: String, using mapTranslator: HAProxyMapTranslator) -> String? {
        var written: String = ""
        for part in parts(of: text) {
            switch part {
            case .literal(let text): written += text
            case .fetch(let name, let isQuoted):
                guard let value = translateFetch(HAProxySampleFetch(name), mapTranslator) else { return nil }
                written += isQuoted ? "\"\(value)\"" : value
            }
        }
        return written
    }

    /// Splits a format string at each `%alias` and `%[fetch]`.
    static func parts(of text: String) -> [Part] {
        guard text.utf8.contains(UInt8(ascii: "%")) else { return [.literal(text[...])] }
        var parts: [Part] = []
        var rest: Substring = text.replacing("%Ts.%ms", with: "%[\(preciseTimeFetch)]")[...]
        while let match = rest.firstMatch(
            of: compiledOnce(#/%(?:(%)|(?:\{([^}]*)\})?(?:\[((?:[^\[\]]|\[[^\]]*\])*)\]|([a-zA-Z]+)))/#)
        ) {
            let (_, percent, flags, fetch, alias) = match.output
            let name: String = String(fetch ?? alias ?? "")
            let isQuoted: Bool = flags?.contains("+Q") == true && (alias == nil || !unquotedAliases.contains(name))
            parts += [
                .literal(rest[..<match.range.lowerBound]),
                percent.map(Part.literal) ?? .fetch(name, isQuoted: isQuoted),
            ]
            rest = rest[match.range.upperBound...]
        }
        return parts + [.literal(rest)]
    }

    /// Translates an HAProxy sample fetch into an Apus `${}` variable or a constant, or nil if it is unsupported.
    static func translateFetch(_ fetch: HAProxySampleFetch, _ maps: HAProxyMapTranslator) -> String? {
        if fetch.converters.isEmpty {
            switch fetch.name {
            case "str": return fetch.argument
            case "int" where Int(fetch.argument) != nil: return fetch.argument
            // The verification result is always 0 (success), because Apus has already rejected invalid client
            // certificates.
            case "ssl_c_verify": return "0"
            case "HQ": return querySuffixTemplate(maps)
            default: break
            }
        }
        return variableName(of: fetch, maps).map {
            "${\($0)}" + (fetchesIncludingQuery.contains(fetch.name) ? querySuffixTemplate(maps) : "")
        }
    }

    /// The Apus variable name for an HAProxy sample fetch, or nil if there is none.
    static func variableName(of fetch: HAProxySampleFetch, _ maps: HAProxyMapTranslator) -> String? {
        if fetch.converters.last?.hasPrefix("map") ?? false { return maps.mapName(of: fetch).map { "map:\($0)" } }
        if let changed = translateRegsubConverter(fetch, maps) ?? translateFieldConverter(fetch, maps) {
            return changed
        }
        // Converters that lowercase the host or strip its port can be ignored: hosts are case-insensitive, and `${host}` has no port.
        let isHost = fetch.requestAttribute == .host
        guard fetch.converters.allSatisfy({ $0 == "url_dec" || isHost }) else { return nil }
        let plain = fetch.argument.isEmpty ? fetch.name : "\(fetch.name)(\(fetch.argument.lowercased()))"
        if let name = variableNamesByFetch[plain] { return name }
        if let generatedMaps = emulateFetchWithMap(fetch, maps.generatedMaps) { return "map:\(generatedMaps)" }
        switch fetch.requestAttribute {
        case .header(let name) where !name.isEmpty && !fetch.name.hasPrefix("ssl_"): return "header:\(name)"
        case .cookie(let name) where !name.isEmpty: return "cookie:\(name)"
        case .query(let name) where !name.isEmpty: return "query:\(name)"
        default: return nil
        }
    }

    /// Emulates an HAProxy sample fetch that Apus lacks, by generating a map that computes it from another variable.
    private static func emulateFetchWithMap(_ fetch: HAProxySampleFetch, _ generatedMaps: GeneratedVariableMaps)
        -> String?
    {
        switch fetch.name {
        case "req.ver", "req_ver": return generatedMaps.httpVersionMapName(prefix: "")
        case "HV", "capture.req.ver": return generatedMaps.httpVersionMapName(prefix: "HTTP/")
        case "ssl_fc":
            return generatedMaps.registerMap(
                key: "${scheme}",
                matching: "^https$",
                value: "1",
                default: "0",
                preferredName: "ssl-fc"
            )
        case "ssl_c_used", "ssl_fc_has_crt":
            return generatedMaps.registerMap(
                key: "${certificate_subject}",
                matching: ".",
                value: "1",
                default: "0",
                preferredName: "ssl-c-used"
            )
        case "ssl_c_s_dn":
            // The argument selects one attribute of the distinguished name, such as CN.
            guard let part = fetch.argument.wholeMatch(of: compiledOnce(#/([A-Za-z]+)(?:,1)?/#))?.output.1.uppercased()
            else {
                return nil
            }
            let expression = #"(?:^|,)\#(part)=((?:[^,\\]|\\.)+)"#
            return generatedMaps.registerMap(
                key: "${certificate_subject}",
                matching: expression,
                value: "${1}",
                preferredName: "ssl-c-\(part.lowercased())"
            )
        default: return nil
        }
    }

    /// Translates a `field` or `word` converter.
    ///
    /// Indices start at 1, and -1 is the last.
    private static func translateFieldConverter(_ fetch: HAProxySampleFetch, _ maps: HAProxyMapTranslator) -> String? {
        guard fetch.requestAttribute != .host,
            let match = fetch.converters.last?.wholeMatch(of: compiledOnce(#/(field|word)\((-1|\d{1,2}),(.)\)/#)),
            let number = Int(match.output.2), number != 0
        else { return nil }
        var source = fetch
        source.converters.removeLast()
        guard let name = variableName(of: source, maps) else { return nil }
        let separator = RegexEscaper.escaped(String(match.output.3))
        let other = #"[^\#("^-]\\".contains(match.output.3) ? "\\" : "")\#(match.output.3)]"#
        // `word` treats consecutive separators as one.
        let (start, part, end) =
            match.output.1 == "word"
            ? ("^\(separator)*", other + "+", separator + "+") : ("^", other + "*", separator)
        let expression = number < 0 ? "(\(part))$" : "\(start)(?:\(part)\(end)){\(number - 1)}(\(part))"
        let wanted = "\(fetch.name)-\(abs(number))"
        return "map:"
            + maps.generatedMaps.registerMap(
                key: "${\(name)}",
                matching: expression,
                value: "${1}",
                preferredName: wanted
            )
    }

    /// Translates a `regsub` converter.
    private static func translateRegsubConverter(_ fetch: HAProxySampleFetch, _ maps: HAProxyMapTranslator) -> String? {
        guard let last = fetch.converters.last, last.hasPrefix("regsub("), last.hasSuffix(")") else { return nil }
        let words = HAProxySampleFetch.splitAtCommas(String(last.dropFirst(7).dropLast()))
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
        let target = String(words[1]).unescapedReplacement.replacing(compiledOnce(#/\\(\d)/#)) {
            "${\((Int($0.output.1) ?? 0) + shift)}"
        }
        let value = (shift == 1 ? "${1}" : "") + target + (behind.isEmpty ? "" : "${\(groups + shift + 1)}")
        let whole = flags + before + (shift == 1 ? "(?:\(expression))" : expression) + behind
        return "map:"
            + maps.generatedMaps.registerMap(
                key: "${\(name)}",
                matching: whole,
                value: value,
                default: "${\(name)}",
                preferredName: "changed"
            )
    }
}

extension String {
    /// An HAProxy regex replacement without the backslashes that only quote punctuation, as in `\/`.
    var unescapedReplacement: String { replacing(compiledOnce(#/\\([^\w\\])/#)) { $0.output.1 } }
}
