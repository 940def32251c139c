// Validates a route's `${name}` templates, and warns about variables in settings that do not expand them.

import ApusConfiguration

extension Route {
    /// The keys whose values are templates.
    private static let templateSettingNames = ["request_headers", "response_headers", "redirect", "rewrite", "respond"]
    /// The maximum number of variables per template, since each may expand to a long request value.
    private static let maxVariablesPerTemplate = 64

    /// Reports unknown names in templates, and variables in the syntax of other proxies.
    func checkTemplates(_ section: ConfigurationSection) {
        let hasPathRegex = if case .regex = match.path { true } else { false }
        for key in Self.templateSettingNames {
            for field in section.field(key)?.nestedScalars ?? [] {
                guard let text = field.value.scalar else { continue }
                if key == "rewrite", text == Rewrite.backendHost, field.keyPath.hasSuffix(".rewrite.host") { continue }
                // In bodies and headers, `$1` may be a dollar amount rather than an nginx capture group.
                let hasGroups = hasPathRegex || key == "redirect" || key == "rewrite"
                for variable in NginxHAProxyVariableHints.findNginxOrHAProxyVariables(
                    in: text,
                    hasCaptureGroups: hasGroups
                ) {
                    field.reportWarning(
                        "\(DiagnosticFormatter.quoted(variable.written)) is taken literally; write ${\(variable.name)}"
                    )
                }
                Self.check(Template(text), at: field, hasPathRegex: hasPathRegex)
            }
        }
    }

    private static func check(_ template: Template, at field: ConfigurationValue, hasPathRegex: Bool) {
        for name in template.unknownVariableNames {
            guard "${\(name)}" != Rewrite.backendHost else {
                field.reportWarning("${\(name)} is taken literally here; use it as the whole value of rewrite.host")
                continue
            }
            let hint = field.report.spellingHint(
                for: name,
                among: Template.variablesWithoutArgument.map(\.name),
                otherwise: Template.variableListHint + " and 1 to 99"
            )
            field.reportWarning(
                "\(DiagnosticFormatter.quoted("${\(name)}")) is not a known variable and is taken literally\(hint)"
            )
        }
        field.checkMapReferences(in: template)
        var values = 0
        for case .value(let value, _) in template.parts {
            values += 1
            if case .group(let group) = value, !hasPathRegex {
                field.reportWarning(
                    "${\(group)} is always empty, because the route has no path_regex; add one with groups"
                )
            }
        }
        if values > maxVariablesPerTemplate {
            field.reportError("must have at most \(maxVariablesPerTemplate) variables, got \(values)")
        }
    }
}

extension ConfigurationValue {
    /// Warns about each nested string that contains variables, for settings that do not expand them.
    func warnAboutLiteralVariables(remedy: String = "write a fixed value") {
        for field in nestedScalars {
            guard let text = field.value.scalar else { continue }
            let template = Template(text)
            guard
                template.hasVariables || !template.unknownVariableNames.isEmpty
                    || !NginxHAProxyVariableHints.findNginxOrHAProxyVariables(in: text, hasCaptureGroups: false).isEmpty
            else { continue }
            field.reportWarning("variables are not expanded here and are sent literally; \(remedy)")
        }
    }

    /// Warns if a regex replacement contains variables other than capture groups.
    func warnAboutNonCaptureVariables() {
        guard let text = value.scalar else { return }
        let template = Template(text)
        let hasOthers = template.parts.contains { part in
            switch part {
            case .text, .value(.group, _): false
            case .value, .logged, .loggedHeader: true
            }
        }
        if hasOthers || !template.unknownVariableNames.isEmpty
            || !NginxHAProxyVariableHints.findNginxOrHAProxyVariables(in: text, hasCaptureGroups: true).isEmpty
        {
            reportWarning("only the regex's groups are expanded here; write ${1} to ${99}, or a fixed value")
        }
    }

    /// All scalars nested in the value, except secrets.
    fileprivate var nestedScalars: [ConfigurationValue] {
        switch value {
        case .plain, .quoted: return [self]
        case .list(let trees):
            return trees.enumerated().flatMap { child($0.element, path: "\(keyPath)[\($0.offset)]").nestedScalars }
        case .mapping(let entries):
            return entries.flatMap {
                child($0.tree, path: DiagnosticFormatter.keyPath(keyPath, appending: $0.key)).nestedScalars
            }
        case .secret, .invalid: return []
        }
    }

    private func child(_ tree: ConfigurationTree, path: String) -> ConfigurationValue {
        ConfigurationValue(value: tree.value, location: tree.location, keyPath: path, report: report)
    }
}
