import Base

/// Finds the capture groups of a regex.
package enum RegexCaptureGroups {
    struct Group {
        let name: String?
        /// The text between the group's name and its closing parenthesis.
        var pattern: Substring
        /// Whether a quantifier lets the regex match without the group.
        var isOptional: Bool = false
    }

    /// The named capture groups of a regex, with their group numbers.
    package static func namedGroups(in regex: String) -> [(name: String, number: Int)] {
        groups(in: regex).enumerated().compactMap { index, group in group.name.map { ($0, index + 1) } }
    }

    package static func count(in regex: String) -> Int { groups(in: regex).count }

    /// The capture groups of a regex, in the order of their numbers.
    static func groups(in regex: String) -> [Group] {
        var groups: [Group] = []
        // For each open parenthesis, the index of its group; nil if it captures nothing.
        var open: [Int?] = []
        var isInClass = false
        var rest = regex[...]
        while let character = rest.popFirst() {
            switch character {
            case "\\": _ = rest.popFirst()
            case "[": isInClass = true
            case "]": isInClass = false
            case "(" where !isInClass:
                let named: (label: Substring, name: Substring)? =
                    rest.hasPrefix("?") ? rest.prefixMatch(of: compiledOnce(#/\?P?<([A-Za-z_]\w*)>/#))?.output : nil
                let captures: Bool = named != nil || !rest.hasPrefix("?")
                open.append(captures ? groups.count : nil)
                guard captures else { continue }
                let pattern: Substring = rest.dropFirst(named?.label.count ?? 0)
                groups.append(Group(name: named.map { String($0.name) }, pattern: pattern))
            case ")" where !isInClass:
                guard let index = open.popLast() ?? nil else { continue }
                groups[index].pattern = groups[index].pattern[..<rest.startIndex].dropLast()
                groups[index].isOptional = rest.first == "?" || rest.first == "*"
            default: break
            }
        }
        return groups
    }
}
