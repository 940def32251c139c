import Base
import ConfigurationReader

/// Finds reads of the forwarding headers, whose values Apus replaces before routes, templates and maps see them.
struct ForwardingHeaderFinder {
    let mapsByName: [String: Settings]

    static let cacheAdvice: String =
        "Apus replaces the forwarding header that this reads; review trusted_proxies, then set 'cache'"

    func finds(in condition: ConditionExpression) -> Bool {
        var templates: [String] = []
        _ = condition.replacingTests { test, _ in
            if case .header(let name) = test.subject { templates.append("${header:\(name)}") }
            if case .map(let name) = test.subject { templates.append("${map:\(name)}") }
            return nil
        }
        return finds(in: templates)
    }

    /// Also searches the maps that the templates use, directly or through other maps.
    func finds(in templates: [String]) -> Bool {
        reaches(from: templates) {
            $0.contains(compiledOnce(#/(?i)\$\{header:(x-forwarded-|x-real-ip|forwarded[|}])/#))
        }
    }

    /// Whether a template, or one in the maps that it uses, satisfies the predicate.
    func reaches(from templates: [String], where isWanted: (String) -> Bool) -> Bool {
        var pending: [String] = templates
        var unvisited: [String: Settings] = mapsByName
        while let text = pending.popLast() {
            guard text.contains("${") else { continue }
            if isWanted(text) { return true }
            for name in ImportedConfig.referencedMapNames(in: [text]) {
                if let map = unvisited.removeValue(forKey: name) { pending += Setting.mapping(map).allStrings }
            }
        }
        return false
    }
}
