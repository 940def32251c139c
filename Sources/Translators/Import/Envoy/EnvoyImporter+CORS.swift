import ConfigurationReader

// Imports CORS policies.

extension EnvoyImporter {
    /// Converts an Envoy CORS policy to the `cors` setting, or nil if Apus can express none of its origins.
    func corsSetting(_ policy: EnvoyValue) -> Setting? {
        var origins: [String] = []
        for match in (policy["allow_origin_string_match"] ?? policy["allow_origin"])?.elements ?? [] {
            let found = self.corsOrigins(of: match)
            if found.isEmpty {
                match.consumeAll()
                diagnostics.add(
                    .notImported,
                    "cors",
                    at: filePosition(ofLine: match.line),
                    "unsupported origin matcher, so these origins are denied: set cors.origins"
                )
            }
            for origin in found where !origins.contains(origin) { origins.append(origin) }
        }
        guard !origins.isEmpty else { return nil }
        var settings = Settings()
        settings["origins"] = origins.contains("*") ? ["*"] : .list(origins.map { .text($0) })
        // Write explicit defaults for omitted lists of CORS methods and headers: Apus would allow any value, but Envoy
        // allows only the CORS-safelisted ones.
        let lists = [
            ("allow_methods", "methods", "GET, HEAD, POST"), ("allow_headers", "headers", "accept"),
            ("expose_headers", "expose_headers", ""),
        ]
        for (key, name, usual) in lists {
            let values = (policy[key]?.text ?? usual).split { ", ".contains($0) }.map { Setting.text(String($0)) }
            if !values.isEmpty, values != ["*"] { settings[name] = .list(values) }
        }
        if policy["allow_credentials"]?.isTrue ?? policy["allow_credentials", "value"]?.isTrue ?? false {
            settings["credentials"] = "true"
        }
        settings["max_age"] = policy["max_age"]?.text.flatMap(Int.init).map { .text("\($0)s") }
        return .mapping(settings)
    }

    /// Converts an Envoy origin matcher to `cors.origins` entries.
    ///
    /// Empty if they would allow additional origins.
    private func corsOrigins(of match: EnvoyValue) -> [String] {
        if let exact = (match["exact"] ?? match).text { return [exact] }
        if let prefix = match["prefix"]?.text {
            // Envoy allows all origins if the matcher matches the string `*`.
            if ["", "*"].contains(prefix) { return ["*"] }
            return prefix.contains(#/^\w+:\/\/[\w.-]+:$/#) ? [prefix + "*"] : []
        }
        if let suffix = match["suffix"]?.text {
            return suffix.hasPrefix(".") ? ["https://*" + suffix, "http://*" + suffix] : []
        }
        guard let regex = match["safe_regex", "regex"]?.text else { return [] }
        let origins = CORSOriginRegex.origins(of: regex)
        if !origins.isEmpty, regex.contains(#/[^\\]\.[^*+]/#) {
            diagnostics.add(
                .changed,
                "cors",
                at: filePosition(ofLine: match.line),
                "in Apus, a dot in an origin matches only a literal dot"
            )
        }
        return origins
    }
}

/// Expands a simple regex into the CORS origins that it matches.
enum CORSOriginRegex {
    private static let maxExpandedOrigins = 64

    /// The origins, with `*` for any subdomain or port.
    ///
    /// Empty if the regex cannot be expressed this way.
    static func origins(of regex: String) -> [String] {
        var rest = regex.trimmingPrefix("^")
        if rest.hasSuffix("$") { rest.removeLast() }
        guard let texts = expandAlternatives(&rest), rest.isEmpty else { return [] }
        // In the expanded origins, `@` is a placeholder for any string and `#` for any number.
        if texts.contains("@") || texts.contains("*") { return ["*"] }
        let origins = texts.flatMap { $0.hasPrefix("@.") ? ["https://" + $0, "http://" + $0] : [$0] }
        guard origins.allSatisfy({ $0.contains(#/^\w+:\/\/(@\.[\w.-]+(:\d+)?|[\w.-]+(:(\d+|#))?)$/#) }) else {
            return []
        }
        return origins.map { String($0.map { "@#".contains($0) ? "*" : $0 }) }
    }

    /// Expands a regex alternation, up to the end of the current group, into the strings that it matches.
    private static func expandAlternatives(_ rest: inout Substring) -> [String]? {
        var done: [String] = []
        var texts = [""]
        while let next = rest.first, next != ")" {
            if next == "|" {
                rest.removeFirst()
                (done, texts) = (done + texts, [""])
                continue
            }
            guard var endings = expandAtom(&rest) else { return nil }
            if rest.first == "?" {
                rest.removeFirst()
                endings.append("")
            }
            texts = texts.flatMap { text in endings.map { text + $0 } }
            if done.count + texts.count > maxExpandedOrigins { return nil }
        }
        return done + texts
    }

    /// Expands the next regex character, wildcard or group into the strings that it matches.
    private static func expandAtom(_ rest: inout Substring) -> [String]? {
        if let wildcard = rest.prefixMatch(of: #/\.[*+]|(?:\\d|\[0-9\])[*+]/#)?.output {
            rest = rest[wildcard.endIndex...]
            return [wildcard.hasPrefix(".") ? "@" : "#"]
        }
        if let plain = rest.prefixMatch(of: #/[\w:\/.-]|\\[.\/:*-]/#)?.output {
            rest = rest[plain.endIndex...]
            return [String(plain.suffix(1))]
        }
        guard let start = rest.prefixMatch(of: #/\((?:\?:)?/#)?.output else { return nil }
        rest = rest[start.endIndex...]
        let texts = expandAlternatives(&rest)
        return rest.popFirst() == ")" ? texts : nil
    }
}
