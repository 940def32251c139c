import ConfigurationReader

// Imports request and response header mutations.

extension EnvoyImporter {
    /// Headers that Apus adds if they are absent.
    private static let headersAddedByApus: Set = [
        "x-forwarded-for", "x-forwarded-host", "x-forwarded-port", "x-forwarded-proto",
    ]

    func readHeaderMutations(from document: EnvoyValue, isProxied: Bool, into settings: inout Settings) {
        if isProxied, let names = document["internal_only_headers"]?.elements.compactMap(\.text), !names.isEmpty {
            settings.append(names.map { .text($0) }, to: ["request_headers", "remove"])
        }
        for direction in isProxied ? ["request", "response"] : ["response"] {
            for header in document["\(direction)_headers_to_add"]?.elements ?? [] {
                guard let name = header["header", "key"]?.text, let value = header["header", "value"]?.text else {
                    continue
                }
                let action =
                    header["append_action"]?.text ?? (header["append"]?.text == "false" ? "OVERWRITE" : "APPEND")
                if action == "OVERWRITE_IF_EXISTS" || value.uppercased().contains("(:PATH)") {
                    let advice: String = "Apus sets this header even if it is absent, and omits the query from :path"
                    diagnostics.add(.changed, name, at: filePosition(ofLine: header.line), advice)
                }
                let (template, unsupported) = Self.translateVariables(value)
                for variable in unsupported {
                    diagnostics.add(
                        .notImported,
                        variable,
                        at: filePosition(ofLine: header.line),
                        "Apus has no such variable, so the header \(name) contains it as literal text; change the value"
                    )
                }
                addHeader(name, value: template, appendAction: action, direction: direction, to: &settings)
            }
            let removed = (document["\(direction)_headers_to_remove"]?.elements ?? []).compactMap {
                $0.text.map { Setting.text($0) }
            }
            if !removed.isEmpty { settings.append(removed, to: ["\(direction)_headers", "remove"]) }
        }
    }

    private func addHeader(
        _ name: String,
        value: String,
        appendAction: String,
        direction: String,
        to settings: inout Settings
    ) {
        let isRequest = direction == "request"
        let isAutomatic = isRequest && Self.headersAddedByApus.contains(name.lowercased())
        switch appendAction {
        case "ADD_IF_ABSENT" where isAutomatic: return
        case "ADD_IF_ABSENT" where isRequest && !value.contains("${"):
            settings[["request_headers", "set", name]] = .text("${header:\(name.lowercased())|\(value)}")
        case "ADD_IF_ABSENT" where !isRequest:
            let rule: Setting = [
                "match": ["headers": [name.lowercased(): ["present": "false"]]],
                "headers": ["add": [name: .text(value)]],
            ]
            // A route's `response_rules` replace the listener's, so repeat the listener's rule that removes the Server
            // header.
            if settings["response_rules"] == nil { settings["response_rules"] = [["headers": ["remove": "server"]]] }
            settings.append([rule], to: ["response_rules"])
        case _ where appendAction.hasPrefix("OVERWRITE") || isAutomatic:
            settings[["\(direction)_headers", "set", name]] = .text(value)
        default: settings.append([.text(value)], to: ["\(direction)_headers", "add", name])
        }
    }

    /// A value with Envoy's variables (`%…%`) replaced by those of Apus, and the variables without an equivalent.
    private static func translateVariables(_ text: String) -> (template: String, unsupported: [String]) {
        let names = [
            "DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT": "client_ip",
            "DOWNSTREAM_LOCAL_PORT": "port", "DOWNSTREAM_PEER_SUBJECT": "certificate_subject",
        ]
        var unsupported: [String] = []
        let template = text.replacing(#/%([A-Z_]+)(?:\(([^)]*)\))?%/#) { match in
            let name = String(match.output.1)
            if name == "DOWNSTREAM_REMOTE_ADDRESS" { return "${client_ip}:${client_port}" }
            if name == "REQ", let header = match.output.2 {
                let known: [String: String] = [
                    "X-REQUEST-ID": "${request_id}", ":AUTHORITY": "${host}", ":PATH": "${path}",
                    ":SCHEME": "${scheme}",
                ]
                if let variable = known[header.uppercased()] { return variable }
                if !header.contains(where: ":?".contains) { return "${header:\(header)}" }
            }
            if let variable = names[name] { return "${\(variable)}" }
            unsupported.append(String(match.output.0))
            return String(match.output.0)
        }
        return (template, unsupported)
    }
}
