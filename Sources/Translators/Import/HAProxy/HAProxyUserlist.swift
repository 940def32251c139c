import Base
import ConfigurationReader

/// The users of a `userlist`.
struct HAProxyUserlist {
    private struct User {
        var name: String
        var hash: String
        var groups: Set<String>
    }

    private var users: [User] = []

    init(_ section: HAProxySection) {
        func names(after word: String, in words: [String]) -> [String] {
            guard let index = words.firstIndex(of: word), index + 1 < words.count else { return [] }
            return words[index + 1].split(separator: ",").map(String.init)
        }
        for line in section.lines where line.words[0] == "user" && line.words.count > 3 {
            let hash = line.words[2] == "insecure-password" ? "{PLAIN}\(line.words[3])" : line.words[3]
            let groups = Set(names(after: "groups", in: line.words))
            users.append(User(name: line.words[1], hash: hash, groups: groups))
        }
        for line in section.lines where line.words[0] == "group" && line.words.count > 1 {
            for name in names(after: "users", in: line.words) {
                for index in users.indices where users[index].name == name { users[index].groups.insert(line.words[1]) }
            }
        }
    }

    /// The password hashes by user name, or nil if no user qualifies.
    ///
    /// Only members of `groups` are included, unless `groups` is empty.
    func passwordHashes(of groups: [String]) -> Setting? {
        let chosen = users.filter { groups.isEmpty || !$0.groups.isDisjoint(with: groups) }
        guard !chosen.isEmpty else { return nil }
        return .mapping(Settings(entries: chosen.map { .init(key: $0.name, value: .text($0.hash)) }))
    }
}

extension HAProxyRuleTranslator {
    /// Translates an `http-request auth` rule that admits only the users of a `userlist`.
    ///
    /// Returns nil for other rules.
    func translateBasicAuthRule(_ line: HAProxyLine, when: ConditionExpression) -> [RouteModification]? {
        guard line.keyword == "http-request auth" else { return nil }
        let when = when.withoutSingleOperandGroups
        let parts = if case .all(let parts) = when { parts } else { [when] }
        var known: [String] = []
        let others = parts.filter { part in
            guard case .not(let inner) = part, case .unknown(let text) = inner, text.hasPrefix("http_auth") else {
                return true
            }
            known.append(text)
            return false
        }
        guard known.count == 1, !ConditionExpression.all(others).hasUnknownCondition,
            let match = known[0].wholeMatch(of: compiledOnce(#/http_auth(?:_group)?\(([^)]+)\)(.*)/#))
        else { return nil }
        let groups = match.output.2.split(separator: " ").filter { !$0.hasPrefix("-") }.map(String.init)
        guard let users = userlistsByName[String(match.output.1)]?.passwordHashes(of: groups) else { return nil }
        var settings = Settings()
        settings["users"] = users
        if !section.name.isEmpty { settings["realm"] = .text(section.name) }
        if let index = line.words.firstIndex(of: "realm"), index + 1 < line.words.count {
            settings["realm"] = .text(line.words[index + 1])
        }
        let authCondition = ConditionExpression.all(others).simplified
        return [
            RouteModification(when: authCondition, appliesToLocalResponses: true, restrictsAccess: true) { route in
                var own = settings
                // A request carries one set of credentials, so the user must be in the `userlist` of every auth rule.
                if let others = route["basic_auth"]?.settings {
                    let both = users.settings.entries.filter { others[["users", $0.key]] == $0.value }
                    own["users"] = both.isEmpty ? nil : .mapping(Settings(entries: both))
                }
                route["basic_auth"] = .mapping(own)
            }
        ]
    }
}

extension ConditionExpression {
    /// The condition without AND or OR groups that have only one operand, which named ACLs with a single line produce.
    fileprivate var withoutSingleOperandGroups: Self {
        switch self {
        case .any(let parts) where parts.count == 1: return parts[0].withoutSingleOperandGroups
        case .all(let parts):
            let flat = parts.map(\.withoutSingleOperandGroups).flatMap { part in
                if case .all(let inner) = part { inner } else { [part] }
            }
            return flat.count == 1 ? flat[0] : .all(flat)
        case .not(let inner):
            let plain = inner.withoutSingleOperandGroups
            if case .not(let same) = plain { return same }
            return .not(plain)
        default: return self
        }
    }
}
