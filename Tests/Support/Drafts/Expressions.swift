/// Generates random regexes and strings that match them.
package enum RandomRegex {
    /// A path regex, which may have optional groups.
    static func path(_ maker: inout FuzzInputGenerator) -> String {
        (0...maker.below(3)).map { _ in
            let part = "/" + self.part(&maker)
            return maker.chance(40) ? "(\(part))" + maker.element(["?", "*", "", "{0,2}"]) : part
        }.joined()
    }

    /// A regex for any other value.
    static func value(_ maker: inout FuzzInputGenerator) -> String {
        maker.chance(20) ? "(?i)\(self.part(&maker))" : self.part(&maker) + (maker.chance(30) ? self.part(&maker) : "")
    }

    private static func part(_ maker: inout FuzzInputGenerator) -> String {
        let word = maker.element(FuzzVocabulary.segments)
        let other = maker.element(FuzzVocabulary.segments)
        return maker.element([
            word, "(\(word)|\(other))", "(\(word))?\(other)", "(?:(\(word))|(\(other)))", "([a-z]+)", "[0-9]{1,3}",
            "(.*)",
            "(\\d+)?", "[^/]*", "(?:\(word)-?)+", "\\w+", "(?:x|(\(word)))(\(other))?",
        ])
    }

    /// A string that matches a generated regex.
    ///
    /// Other regexes are handled on a best-effort basis.
    package static func match(_ expression: String, _ maker: inout FuzzInputGenerator) -> String {
        var rest = expression.replacing("(?i)", with: "")[...]
        return self.alternatives(&rest, &maker)
    }

    private static func alternatives(_ rest: inout Substring, _ maker: inout FuzzInputGenerator) -> String {
        var texts = [self.sequence(&rest, &maker)]
        while rest.first == "|" {
            rest.removeFirst()
            texts.append(self.sequence(&rest, &maker))
        }
        return maker.element(texts)
    }

    private static func sequence(_ rest: inout Substring, _ maker: inout FuzzInputGenerator) -> String {
        var text = ""
        while let next = rest.first, next != "|", next != ")" {
            let before = rest
            var piece = self.atom(&rest, &maker)
            let range = self.repetition(&rest)
            let count = range.lowerBound + maker.below(range.count)
            // Each repetition may match something else.
            for index in 0..<count {
                if index > 0 {
                    var again = before
                    piece = self.atom(&again, &maker)
                }
                text += piece
            }
        }
        return text
    }

    private static func atom(_ rest: inout Substring, _ maker: inout FuzzInputGenerator) -> String {
        let first = rest.removeFirst()
        switch first {
        case "(":
            if rest.hasPrefix("?:") { rest.removeFirst(2) }
            let text = self.alternatives(&rest, &maker)
            if rest.first == ")" { rest.removeFirst() }
            return text
        case "[":
            let inside = rest.prefix { $0 != "]" }
            rest = rest.dropFirst(inside.count + 1)
            return inside.hasPrefix("0") ? "\(maker.below(10))" : maker.element(["a", "b", "q"])
        case "\\":
            let kind = rest.popFirst() ?? "\\"
            return kind == "d" ? "\(maker.below(10))" : kind == "w" ? maker.element(["a", "1", "_"]) : "\(kind)"
        case ".": return maker.element(["a", "/", "%20", "."])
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
