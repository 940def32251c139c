// Templates used as lookup, hash or rate limit keys.

extension ConfigurationValue {
    /// The maximum number of variables per template, since each may expand to a long request value.
    private static let maxTemplateVariables = 64

    /// Validates a template for a hash, map or rate limit key, rejecting capture groups and `${request_id}`.
    func keyTemplate(_ text: String) -> String? {
        let template = Template(text)
        checkVariables(in: template)
        for case .value(let value, _) in template.parts {
            switch value {
            case .group(let group): fail("${\(group)} is available only in route actions; remove it")
            case .requestID: fail("${request_id} differs for each request; remove it")
            default: break
            }
        }
        return template.hasVariables ? text : nil
    }

    /// Reports unknown variables, and too many variables.
    func checkVariables(in template: Template) {
        for name in template.unknownNames {
            let hint = report.hint(
                for: name,
                among: Template.simpleVariables.map(\.name),
                otherwise: Template.variableListHint
            )
            fail("\(DiagnosticText.quoted("${\(name)}")) is not a known variable\(hint)")
        }
        checkMaps(in: template)
        let count = template.parts.count { if case .text = $0 { false } else { true } }
        if count > Self.maxTemplateVariables {
            fail("must have at most \(Self.maxTemplateVariables) variables, got \(count)")
        }
    }

    /// Reports references to undefined maps.
    func checkMaps(in template: Template) {
        for name in template.mapNames where !report.mapNames.contains(name) {
            fail(unknownMapMessage(name))
        }
    }

    /// Suggests a fix for a variable written without `${}` or in another proxy's syntax.
    func variableSyntaxHint(_ text: String) -> String? {
        if Template("${\(text)}").hasVariables { return #"write "${\#(text)}""# }
        let foreign = VariableSynonyms.find(in: text, hasGroups: false).first
        return foreign.map { "write ${\($0.name)} for \(DiagnosticText.sanitized($0.written))" }
    }
}

extension ConfigurationValue {
    /// Reports mapping keys that are not defined maps.
    func checkMapNames() {
        guard case .mapping(let entries) = value else { return }
        for entry in entries where !report.mapNames.contains(entry.key) {
            let message = unknownMapMessage(entry.key)
            report.add(message, path: DiagnosticText.keyPath(path, key: entry.key), at: entry.keyLocation)
        }
    }

    fileprivate func unknownMapMessage(_ name: String) -> String {
        let start = "no map is named \(DiagnosticText.quoted(name))"
        if report.mapNames.isEmpty { return start + "; add it to maps" }
        return start
            + report.hint(
                for: name,
                among: report.mapNames,
                otherwise: "maps are \(DiagnosticText.joinedWithOr(report.mapNames))"
            )
    }
}
