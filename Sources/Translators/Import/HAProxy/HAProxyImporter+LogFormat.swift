import ApusConfiguration
import ConfigurationReader

// Imports `log-format`.
extension HAProxyImporter {
    /// The aliases and sample fetches that have an equivalent only in the access log.
    private static let logVariables: [String: String] = [
        "ST": "status", "status": "status", "r": "request", "HU": "target", "HM": "method", "f": "listener",
        "fe_name": "listener", "rc": "retries", "T": "time_clf", "trg": "time_clf",
    ]
    /// The aliases that Apus measures or formats differently.
    private static let similarLogVariables: [String: String] = [
        "t": "time_clf", "tr": "time_clf", "Tl": "time_clf", "trl": "time_clf", "Ts": "time:unix", "ft": "listener",
        "b": "pool", "be_name": "pool", "s": "backend", "srv_name": "backend", "B": "bytes_out", "U": "bytes_in",
        "Ta": "total_ms", "Tt": "total_ms", "Tc": "connected_ms", "Tr": "answered_ms",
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
        importedConfig.settings["log.access"] = ["to": target, "format": .text(logFormat(of: line, in: section))]
    }

    private func logFormat(of line: HAProxyLine, in section: HAProxySection) -> String {
        var format: ImportedLogFormat = ImportedLogFormat()
        var (similar, unsupported): ([String], [String]) = ([], [])
        for part in HAProxyFormatTranslator.parts(of: line.arguments.joined(separator: " ")) {
            switch part {
            case .literal(let text): format.append(literal: text)
            case .fetch(let name, let isQuoted):
                let approximation: String? = Self.similarLogVariables[name].map { "${\($0)}" }
                let template: String? = approximation ?? logValue(of: name, in: section)
                if approximation != nil { similar.append(name) } else if template == nil { unsupported.append(name) }
                format.append(literal: isQuoted ? "\"" : "")
                format.append(template: template, mayBeEmpty: isQuoted || name == "HQ")
                format.append(literal: isQuoted ? "\"" : "")
            }
        }
        for (value, names) in [("a similar value", similar), ("-", unsupported)] where !names.isEmpty {
            diagnostics.add(.changed, line.origin, "Apus logs \(value) for \(names.joined(separator: ", "))")
        }
        diagnostics.addGeneral(ImportedLogFormat.generalDifference)
        diagnostics.addGeneral(#"The access log escapes values as JSON in a JSON object, and elsewhere as in \x22."#)
        return format.text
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

    /// The value of a captured sample fetch; HAProxy sees forwarding headers and the `Host` as the client sent them.
    private func capturedValue(of text: String) -> String? {
        let fetch: HAProxySampleFetch = HAProxySampleFetch(text)
        guard ["hdr", "req.hdr", "req.fhdr"].contains(fetch.name), fetch.converters.isEmpty,
            !fetch.argument.isEmpty, !fetch.argument.contains(",")
        else { return HAProxyFormatTranslator.translateFetch(fetch, mapTranslator) }
        return "${client_header:\(fetch.argument.lowercased())}"
    }

    /// The values of a section's capture slots; nil for one that is unsupported.
    private func captures(in section: HAProxySection, ofRequest: Bool) -> [String?] {
        let side: String = ofRequest ? "request" : "response"
        return section.lines.flatMap { line -> [String?] in
            if line.words.starts(with: ["declare", "capture", side]) { return [nil] }
            guard line.words.prefix(3).contains("capture"), let length = line.word(after: "len") else { return [] }
            if line.words[0] == "capture" ? line.words[1] != side : !ofRequest { return [] }
            let header: String? = line.word(after: "header").map {
                "${\(ofRequest ? "client_header" : "backend_header"):\($0.lowercased())}"
            }
            let value: String? = header ?? line.word(after: "capture").flatMap(capturedValue)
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
