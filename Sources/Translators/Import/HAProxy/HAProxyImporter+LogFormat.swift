import ApusConfiguration

// Imports `log-format`.
extension HAProxyImporter {
    /// The aliases and sample fetches that have an equivalent only in the access log.
    private static let logVariables: [String: String] = [
        "ST": "status", "status": "status", "B": "bytes_out", "r": "request", "HU": "target", "HM": "method",
        "f": "listener", "fe_name": "listener",
        "b": "pool", "be_name": "pool", "s": "backend", "srv_name": "backend", "rc": "retries", "Ta": "total_ms",
        "T": "time_clf", "trg": "time_clf",
    ]
    /// The aliases that Apus measures or formats differently.
    private static let similarLogVariables: [String: String] = [
        "t": "time_clf", "tr": "time_clf", "Tl": "time_clf", "trl": "time_clf", "Ts": "time:unix", "ft": "listener",
        "U": "bytes_in",
        "Tt": "total_ms", "Tc": "connected_ms", "Tr": "answered_ms",
    ]

    /// Gives the access log the format of the first frontend that has one.
    func readLogFormat(_ sections: [HAProxySection]) {
        let formats: [(section: HAProxySection, line: HAProxyLine)] = sections.filter { $0.kind != "backend" }
            .compactMap { section in
                let last: HAProxyLine? = section.lines.last {
                    ["log-format", "option httplog", "option tcplog"].contains($0.keyword)
                }
                return last.flatMap { $0.keyword == "log-format" ? (section, $0) : nil }
            }
        guard let (section, line) = formats.first else { return }
        let text: String = line.arguments.joined(separator: " ")
        guard let target = importedConfig.settings["log.access"], !text.contains("${env:"), !text.contains("}o") else {
            diagnostics.add(
                .notImported,
                line.origin,
                "set log.access.format; the json format includes every log field"
            )
            return
        }
        for other in formats where other.line.arguments != line.arguments {
            diagnostics.add(.notImported, other.line.origin, "all listeners share one access log format")
        }
        var (similar, unsupported): ([String], [String]) = ([], [])
        let format: String? = HAProxyFormatTranslator.replacingFetches(in: text) { name in
            if let variable = Self.similarLogVariables[name] {
                similar.append(name)
                return "${\(variable)}"
            }
            let value: String? = logValue(of: name, in: section)
            if value == nil { unsupported.append(name) }
            return value ?? "-"
        }
        importedConfig.settings["log.access"] = ["to": target, "format": .text(format ?? text)]
        for (value, names) in [("a similar value", similar), ("-", unsupported)] where !names.isEmpty {
            diagnostics.add(.changed, line.origin, "Apus logs \(value) for \(names.joined(separator: ", "))")
        }
    }

    private func logValue(of name: String, in section: HAProxySection) -> String? {
        if let variable = Self.logVariables[name] { return "${\(variable)}" }
        var fetch: HAProxySampleFetch = HAProxySampleFetch(name)
        fetch.converters.removeAll { $0.hasPrefix("json") }
        switch fetch.name {
        case "res.hdr" where fetch.converters.isEmpty, "res.fhdr" where fetch.converters.isEmpty:
            return "${response_header:\(fetch.argument.lowercased())}"
        case "hr", "hs":
            let values: [String] = captures(in: section, ofRequest: name == "hr").map { $0 ?? "-" }
            return values.isEmpty ? "" : "{\(values.joined(separator: "|"))}"
        case "capture.req.hdr", "capture.res.hdr":
            let values: [String?] = captures(in: section, ofRequest: fetch.name == "capture.req.hdr")
            return Int(fetch.argument).flatMap {
                values.indices.contains($0) && fetch.converters.isEmpty ? values[$0] : nil
            }
        default: return HAProxyFormatTranslator.translateFetch(fetch, mapTranslator)
        }
    }

    /// The values of a section's capture slots; nil for one that is unsupported.
    private func captures(in section: HAProxySection, ofRequest: Bool) -> [String?] {
        let side: String = ofRequest ? "request" : "response"
        return section.lines.flatMap { line -> [String?] in
            if line.words.starts(with: ["declare", "capture", side]) { return [nil] }
            guard line.words.prefix(3).contains("capture"), let length = line.word(after: "len") else { return [] }
            if line.words[0] == "capture" ? line.words[1] != side : !ofRequest { return [] }
            let header: String? = line.word(after: "header").map {
                "${\(ofRequest ? "header" : "backend_header"):\($0.lowercased())}"
            }
            let value: String? =
                header
                ?? line.word(after: "capture").flatMap {
                    HAProxyFormatTranslator.translateFetch(HAProxySampleFetch($0), mapTranslator)
                }
            // A capture may have been cut short to keep a credential out of the log.
            let isSecret: Bool = ["auth", "cookie", "key", "token"].contains { value?.contains($0) == true }
            diagnostics.add(
                .changed,
                line.origin,
                isSecret || value == nil
                    ? "Apus logs - for this capture" : "Apus logs the whole value, not \(length) bytes"
            )
            return [isSecret ? nil : value]
        }
    }
}
