import ApusConfiguration
import Base
import ConfigurationReader

/// The path that nginx is processing: the request's original path, or the result of a `rewrite`.
///
/// Apus routes match only the original path, so conditions on a rewritten path use a generated map.
struct NginxCurrentPath {
    static var original: Self { Self(nil, template: Route.Files.pathVariable, selectsLocation: true) }

    /// Whether nginx selected the current location for this path, which it does not after `rewrite … break`.
    let selectsLocation: Bool
    private let rewrite: SimplifiedPathRewrite?
    private let template: String

    /// `template` is the rewrite's target with Apus variables.
    init(_ rewrite: SimplifiedPathRewrite?, template: String, selectsLocation: Bool) {
        (self.rewrite, self.selectsLocation) = (rewrite, selectsLocation)
        self.template = String(template.prefix { $0 != "?" })
    }

    var isRewritten: Bool { rewrite != nil }

    /// The text before the first variable.
    var literalPrefix: String { String(template.prefix { $0 != "$" }) }

    /// The path, unless it depends on the request.
    var fixedPath: String? { template.contains("$") ? nil : template }

    /// Whether the path ends in a slash, or nil if that depends on the request.
    var endsInSlash: Bool? {
        guard template.hasSuffix("}") else { return template.hasSuffix("/") }
        // The path may end in a capture group of file extensions, such as (css|js).
        guard let regex = rewrite?.pathRegex, template.hasSuffix("${\(RegexCaptureGroups.count(in: regex))}"),
            regex.contains(compiledOnce(#/\(\w[\w?]*(\|\w[\w?]*)*\)\)?$/#))
        else { return nil }
        return false
    }

    /// Converts a condition on the request path into the same condition on this path.
    func condition(_ expression: ConditionExpression, maps: GeneratedVariableMaps) -> ConditionExpression {
        guard let rewrite, case .condition(let condition) = expression else { return expression }
        return .condition(.map(mapName(for: rewrite, in: maps)), condition.patterns)
    }

    /// A template that expands to this path in the key of a map.
    func variable(maps: GeneratedVariableMaps) -> String {
        rewrite.map { "${map:\(mapName(for: $0, in: maps))}" } ?? template
    }

    private func mapName(for rewrite: SimplifiedPathRewrite, in maps: GeneratedVariableMaps) -> String {
        // A route that replaces the prefix /a/ also matches /a, which the regex does not.
        maps.registerMap(
            key: "${path}",
            matching: "^(?:\(rewrite.pathRegex))$",
            value: template,
            default: rewrite.newPrefix,
            preferredName: "new-path"
        )
    }
}
