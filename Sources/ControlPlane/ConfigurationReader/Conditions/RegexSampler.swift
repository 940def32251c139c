import Base

/// Generates strings that a regex is likely to match, with at least one for each alternative.
///
/// Lookarounds and backreferences are ignored, so callers must test each sample.
package struct RegexSampler {
    private static let maxCombinations: Int = 32
    private static let maxNestingDepth: Int = 32
    private static let maxRepeatedLength: Int = 256
    /// The characters to try for a wildcard or a character class, in order of preference.
    private static let characters: [String] = "xabcdefghijklmnopqrstuvwyz1023456789XABCDEFGHIJKLMNOPQRSTUVWYZ-_./~@+ "
        .map { String($0) }

    private var remaining: Substring

    package static func samples(of regex: String) -> [String] {
        var sampler: Self = Self(remaining: regex[...])
        return sampler.readAlternatives(depth: 0)
    }

    /// Reads to the end of the current group.
    private mutating func readAlternatives(depth: Int) -> [String] {
        var (finished, current): ([String], [String]) = ([], [""])
        while let character = remaining.popFirst(), character != ")" {
            if character == "|" {
                finished += current
                current = [""]
            } else {
                let atom: [String] = readAtom(startingWith: character, depth: depth)
                current = Self.concatenate(current, readQuantifier(for: atom))
            }
        }
        return finished + current
    }

    /// Returns all combinations or, if there are too many, enough of them to use each string once.
    private static func concatenate(_ starts: [String], _ ends: [String]) -> [String] {
        if starts.count * ends.count <= maxCombinations { return starts.flatMap { start in ends.map { start + $0 } } }
        return (0..<max(starts.count, ends.count)).map { starts[$0 % starts.count] + ends[$0 % ends.count] }
    }

    private mutating func readAtom(startingWith character: Character, depth: Int) -> [String] {
        switch character {
        case "^", "$": return [""]
        case ".": return [Self.characters[0]]
        case "[": return [Self.character(matching: "[" + read(compiledOnce(#/\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]/#)))]
        case "\\":
            let escaped: Character = remaining.popFirst() ?? "\\"
            return [escaped.isLetter || escaped.isNumber ? Self.character(matching: "\\\(escaped)") : String(escaped)]
        case "(" where depth < Self.maxNestingDepth:
            let modifier: String =
                remaining.hasPrefix("?") ? read(compiledOnce(#/\?(?:<?[=!]|P?<\w+>|'\w+'|[>|]|[a-z\-]*:?)/#)) : ""
            let samples: [String] = readAlternatives(depth: depth + 1)
            return modifier.hasSuffix("=") || modifier.hasSuffix("!") ? [""] : samples
        default: return [String(character)]
        }
    }

    private mutating func readQuantifier(for atom: [String]) -> [String] {
        guard let first = remaining.first, "?*+{".contains(first) else { return atom }
        let quantifier: String = read(compiledOnce(#/(?:[?*+]|\{[\d,]+\})[?+]?/#))
        let minimum: Int = "?*".contains(first) ? 0 : Int(quantifier.dropFirst().prefix(while: \.isNumber)) ?? 1
        guard minimum > 0 else { return atom + [""] }
        return atom.map { String(repeating: $0, count: min(minimum, 1 + Self.maxRepeatedLength / max(1, $0.count))) }
    }

    private mutating func read(_ token: Regex<Substring>) -> String {
        let text: Substring = remaining.prefixMatch(of: token)?.output ?? ""
        remaining = remaining.dropFirst(text.count)
        return String(text)
    }

    private static func character(matching atom: String) -> String {
        let matcher: StringMatchPattern.Matcher = StringMatchPattern.Matcher(
            StringMatchPattern(kind: .whole, text: atom)
        )
        return characters.first { matcher.matches($0) == true } ?? ""
    }
}
