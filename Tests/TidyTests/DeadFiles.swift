/// Finds files that no other file uses.
enum DeadFiles {
    /// The declarations that a file exposes, found by scanning keywords and braces.
    struct Declarations: Equatable {
        /// The names of top-level declarations and extension members.
        var names: Set<String> = []
        /// Whether the file can be in use without being named: an entry point, a conformance, an initializer or an
        /// operator of an extension.
        var isUsedImplicitly = false
    }

    /// The files whose declared names appear in no other file.
    static func unused(in files: [SourceTree.File]) -> [SourceTree.File] {
        let tokens = files.map { Token.tokens(of: $0.swift.code) }
        var referenceCounts: [String: Int] = [:]
        for words in tokens.map({ Set($0.map(\.text)) }) {
            for word in words { referenceCounts[word, default: 0] += 1 }
        }
        return files.indices.filter { index in
            let found = declarations(in: tokens[index])
            // The declaring file accounts for one occurrence.
            return !found.isUsedImplicitly && !found.names.contains { referenceCounts[$0, default: 0] > 1 }
        }.map { files[$0] }
    }

    /// The declarations among a file's tokens.
    static func declarations(in tokens: [Token]) -> Declarations {
        var found = Declarations()
        var depth = 0
        // Depth of the braces around the extension's members, while inside of one.
        var extensionDepth: Int?
        for (index, token) in tokens.enumerated() {
            let next = index + 1 < tokens.count ? tokens[index + 1].text : ""
            let isVisible = depth == 0 || depth == extensionDepth
            switch token.text {
            case "{", "(", "[":
                depth += 1
            case "}", ")", "]":
                depth -= 1
                // The extended type may have brackets of its own.
                if depth == 0, token.text == "}" { extensionDepth = nil }
            case "extension" where depth == 0:
                extensionDepth = 1
                if conforms(tokens[(index + 1)...]) { found.isUsedImplicitly = true }
            case "main" where index > 0 && tokens[index - 1].text == "@":
                found.isUsedImplicitly = true
            case "init" where depth == extensionDepth, "subscript" where depth == extensionDepth:
                found.isUsedImplicitly = true
            case let word where isVisible && keywords.contains(word):
                if isName(next) { found.names.insert(next) } else { found.isUsedImplicitly = true }
            default:
                break
            }
        }
        return found
    }

    private static let keywords: Set<String> = [
        "struct", "class", "enum", "actor", "protocol", "typealias", "func", "var", "let", "case",
    ]

    /// Whether an extension declares a conformance: a `:` before its brace and outside a `where` clause.
    private static func conforms(_ tokens: ArraySlice<Token>) -> Bool {
        tokens.prefix { $0.text != "{" && $0.text != "where" }.contains { $0.text == ":" }
    }

    private static func isName(_ word: String) -> Bool {
        word.first.map { $0.isLetter || $0 == "_" || $0 == "`" } ?? false
    }
}
