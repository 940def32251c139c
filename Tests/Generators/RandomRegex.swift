package import TestSupport

/// Generates random regexes and strings that match them.
package enum RandomRegex {
    /// A path regex, which may have optional groups.
    static func path(_ generator: inout FuzzInputGenerator) -> String {
        (0...generator.below(3)).map { _ in
            let part = "/" + self.part(&generator)
            return generator.chance(40) ? "(\(part))" + generator.element(["?", "*", "", "{0,2}"]) : part
        }.joined()
    }

    /// A regex for any other value.
    static func value(_ generator: inout FuzzInputGenerator) -> String {
        generator.chance(20)
            ? "(?i)\(self.part(&generator))"
            : self.part(&generator) + (generator.chance(30) ? self.part(&generator) : "")
    }

    private static func part(_ generator: inout FuzzInputGenerator) -> String {
        let word = generator.element(FuzzVocabulary.segments)
        let other = generator.element(FuzzVocabulary.segments)
        return generator.element([
            word, "(\(word)|\(other))", "(\(word))?\(other)", "(?:(\(word))|(\(other)))", "([a-z]+)", "[0-9]{1,3}",
            "(.*)",
            "(\\d+)?", "[^/]*", "(?:\(word)-?)+", "\\w+", "(?:x|(\(word)))(\(other))?",
        ])
    }

    /// A string that matches a generated regex.
    ///
    /// Other regexes are handled on a best-effort basis.
    package static func match(_ regex: String, _ generator: inout FuzzInputGenerator) -> String {
        var rest = regex.replacing("(?i)", with: "")[...]
        return self.alternatives(&rest, &generator)
    }

    private static func alternatives(_ rest: inout Substring, _ generator: inout FuzzInputGenerator) -> String {
        var texts = [self.sequence(&rest, &generator)]
        while rest.first == "|" {
            rest.removeFirst()
            texts.append(self.sequence(&rest, &generator))
        }
        return generator.element(texts)
    }

    private static func sequence(_ rest: inout Substring, _ generator: inout FuzzInputGenerator) -> String {
        var text = ""
        while let next = rest.first, next != "|", next != ")" {
            let before = rest
            var piece = self.atom(&rest, &generator)
            let range = self.repetition(&rest)
            let count = range.lowerBound + generator.below(range.count)
            // Each repetition may match something else.
            for index in 0..<count {
                if index > 0 {
                    var again = before
                    piece = self.atom(&again, &generator)
                }
                text += piece
            }
        }
        return text
    }

    private static func atom(_ rest: inout Substring, _ generator: inout FuzzInputGenerator) -> String {
        let first = rest.removeFirst()
        switch first {
        case "(":
            if rest.hasPrefix("?:") { rest.removeFirst(2) }
            let text = self.alternatives(&rest, &generator)
            if rest.first == ")" { rest.removeFirst() }
            return text
        case "[":
            let inside = rest.prefix { $0 != "]" }
            rest = rest.dropFirst(inside.count + 1)
            return inside.hasPrefix("0") ? "\(generator.below(10))" : generator.element(["a", "b", "q"])
        case "\\":
            let kind = rest.popFirst() ?? "\\"
            return kind == "d"
                ? "\(generator.below(10))" : kind == "w" ? generator.element(["a", "1", "_"]) : "\(kind)"
        case ".": return generator.element(["a", "/", "%20", "."])
        default: return "\(first)"
        }
    }

    private static func repetition(_ rest: inout Substring) -> ClosedRange<Int> {
        switch rest.first {
        case "?": rest.removeFirst(); return 0...1
        case "*": rest.removeFirst(); return 0...3
        case "+": rest.removeFirst(); return 1...3
        case "{":
            let inside = rest.prefix { $0 != "}" }.dropFirst()
            rest = rest.dropFirst(inside.count + 2)
            let bounds = inside.split(separator: ",").compactMap { Int($0) }
            return (bounds.first ?? 1)...max(bounds.first ?? 1, bounds.last ?? 1)
        default: return 1...1
        }
    }
}
