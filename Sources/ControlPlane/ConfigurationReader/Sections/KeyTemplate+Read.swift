// Validates the templates that produce map lookup keys, hash keys and rate limit keys.

import ApusConfiguration

extension ConfigurationValue {
    /// The maximum number of variables per template, since each may expand to a long request value.
    private static let maxTemplateVariables = 64

    /// Validates a template for a hash, map or rate limit key, rejecting capture groups, the request ID and the time.
    func validatedKeyTemplate(_ text: String) -> String? {
        let template = Template(text)
        checkVariables(in: template)
        for case .value(let value, _) in template.parts {
            switch value {
            case .group(let group):
                reportError("${\(group)} is a regex capture group, which a lookup key cannot use; remove it")
            case .requestID: reportError("${request_id} differs for each request; remove it")
            case .unixTime: reportError("${time:unix} differs for each request; remove it")
            default: break
            }
        }
        return template.hasVariables ? text : nil
    }

    /// Reports unknown variables, and too many variables.
    func checkVariables(in template: Template) {
        for name in template.unknownVariableNames {
            let hint = report.spellingHint(
                for: name,
                among: Template.variablesWithoutArgument.map(\.name),
                otherwise: Template.variableListHint
            )
            reportError("\(DiagnosticFormatter.quoted("${\(name)}")) is not a known variable\(hint)")
        }
        checkMapReferences(in: template)
        let count = template.parts.count { if case .text = $0 { false } else { true } }
        if count > Self.maxTemplateVariables {
            reportError("must have at most \(Self.maxTemplateVariables) variables, got \(count)")
        }
    }

    /// Reports references to undefined maps.
    func checkMapReferences(in template: Template) {
        for name in template.mapNames where !report.mapNames.contains(name) {
            reportError(unknownMapMessage(name))
        }
    }

    /// Suggests a fix for a variable written without `${}` or in another proxy's syntax.
    func variableSyntaxHint(_ text: String) -> String? {
        if Template("${\(text)}").hasVariables { return #"write "${\#(text)}""# }
        let foreign = NginxHAProxyVariableHints.findNginxOrHAProxyVariables(in: text, hasCaptureGroups: false).first
        return foreign.map { "write ${\($0.name)} for \(DiagnosticFormatter.sanitized($0.written))" }
    }
}

extension ConfigurationValue {
    /// Reports an error for each key of this mapping that does not name an entry of the `maps` section.
    func checkMapNames() {
        guard case .mapping(let entries) = value else { return }
        for entry in entries where !report.mapNames.contains(entry.key) {
            let message = unknownMapMessage(entry.key)
            report.addError(
                message,
                path: DiagnosticFormatter.keyPath(keyPath, appending: entry.key),
                at: entry.keyLocation
            )
        }
    }

    fileprivate func unknownMapMessage(_ name: String) -> String {
        let start = "no map is named \(DiagnosticFormatter.quoted(name))"
        if report.mapNames.isEmpty { return start + "; define it in the 'maps' section" }
        return start
            + report.spellingHint(
                for: name,
                among: report.mapNames,
                otherwise: "maps are \(DiagnosticFormatter.joinedWithOr(report.mapNames))"
            )
    }
}
