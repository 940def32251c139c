/// An nginx directive and its block.
struct NginxDirective: Hashable {
    var name: String
    /// The arguments, unquoted.
    var arguments: [String]
    /// The nested directives of a block directive, or nil for a simple directive.
    var block: [NginxDirective]? { didSet { descendants = block?.withDescendants ?? [] } }
    /// All directives in the block, recursively.
    private(set) var descendants: [NginxDirective]
    var position: FilePosition
    /// Distinguishes the copies of a `location` whose file is included more than once; nil for other directives.
    var locationID: Int?
    /// The reason for a `return` that the importer inserted to close a block.
    var comments: [String]
    let receipt: DirectiveReceipt = DirectiveReceipt()

    init(name: String, arguments: [String] = [], block: [Self]? = nil, position: FilePosition, comments: [String] = [])
    {
        (self.name, self.arguments, self.block) = (name, arguments, block)
        (self.descendants, self.position, self.comments) = (block?.withDescendants ?? [], position, comments)
    }

    static func == (one: Self, other: Self) -> Bool {
        one.position.line == other.position.line && one.locationID == other.locationID && one.name == other.name
            && one.arguments == other.arguments && one.position.file == other.position.file && one.block == other.block
    }

    /// Leaves out the block, which may be large.
    func hash(into hasher: inout Hasher) {
        hasher.combine(position)
        hasher.combine(locationID)
        hasher.combine(arguments)
    }

    /// The first argument, or an empty string.
    var firstArgument: String { arguments.isEmpty ? "" : arguments[0] }
    /// The directive's name and arguments, joined by spaces.
    var text: String { arguments.isEmpty ? name : name + " " + arguments.joined(separator: " ") }

    /// Whether the directive sends a redirect.
    var isRedirect: Bool {
        name == "return" && firstArgument.hasPrefix("3")
            || name == "rewrite" && ["permanent", "redirect"].contains(arguments.last)
    }
    /// The directive text and position, recorded on the routes that are generated from this directive.
    var origin: ImportedRoute.SourceDirective { ImportedRoute.SourceDirective(directive: text, position: position) }
}

extension [NginxDirective] {
    /// Each directive, followed by those in its block.
    var withDescendants: [NginxDirective] {
        var all: [NginxDirective] = []
        for directive in self {
            all.append(directive)
            if directive.block != nil { all += directive.descendants }
        }
        return all
    }
}

/// Parses nginx's syntax.
struct NginxParser {
    private enum Token: Equatable {
        case word(String)
        case semicolon, open, close
    }

    private let scalars: [Unicode.Scalar]
    private let file: String
    private var scalarIndex = 0
    private var currentLine = 1

    static func parseDirectives(of text: String, file: String) throws(Importer.Failure) -> [NginxDirective] {
        var parser = Self(scalars: Array(text.unicodeScalars), file: file)
        return try parser.parseBlock(isTopLevel: true)
    }

    private init(scalars: [Unicode.Scalar], file: String) {
        self.scalars = scalars
        self.file = file
    }

    private func syntaxError(_ message: String, line: Int) -> Importer.Failure {
        Importer.Failure(lines: ["\(file):\(line): error: \(message)"])
    }

    private mutating func parseBlock(isTopLevel: Bool) throws(Importer.Failure) -> [NginxDirective] {
        var directives: [NginxDirective] = []
        var words: [String] = []
        let start = currentLine
        var begin = currentLine
        while let token = nextToken() {
            switch token {
            case .word(let word):
                if words.isEmpty { begin = currentLine }
                words.append(word)
                continue
            case .close:
                guard words.isEmpty else {
                    throw syntaxError("missing semicolon after \(words[0]), before }", line: begin)
                }
                guard !isTopLevel else { throw syntaxError("unexpected }", line: currentLine) }
                return directives
            case .semicolon where words.isEmpty: continue
            case .open where words.isEmpty:
                throw syntaxError("unexpected { without a directive name", line: currentLine)
            case .semicolon, .open: break
            }
            var directive = NginxDirective(name: words[0], position: FilePosition(file: file, line: begin))
            try SourceFile.requireDecoded(words, at: directive.position)
            directive.arguments = Array(words.dropFirst())
            if token == .open {
                if words[0].hasSuffix("_by_lua_block") {
                    skipLuaBlock()
                } else {
                    directive.block = try parseBlock(isTopLevel: false)
                }
            }
            directives.append(directive)
            words = []
        }
        guard isTopLevel else { throw syntaxError("unclosed {", line: start) }
        guard words.isEmpty else { throw syntaxError("missing semicolon after \(words[0])", line: begin) }
        return directives
    }

    /// Skips a block that has Lua code and no directives.
    private mutating func skipLuaBlock() {
        var depth = 1
        var quote: Unicode.Scalar?
        while scalarIndex < scalars.count, depth > 0 {
            let scalar = scalars[scalarIndex]
            if scalar == "\n" { currentLine += 1 }
            if let open = quote {
                if scalar == "\\" { scalarIndex += 1 }
                if scalar == open || scalar == "\n" { quote = nil }
            } else if scalar == "\"" || scalar == "'" {
                quote = scalar
            } else if scalar == "-", scalarIndex + 1 < scalars.count, scalars[scalarIndex + 1] == "-" {
                while scalarIndex + 1 < scalars.count, scalars[scalarIndex + 1] != "\n" { scalarIndex += 1 }
            } else {
                depth += scalar == "{" ? 1 : scalar == "}" ? -1 : 0
            }
            scalarIndex += 1
        }
    }

    private mutating func nextToken() -> Token? {
        while scalarIndex < scalars.count {
            switch scalars[scalarIndex] {
            case "\n":
                currentLine += 1
                scalarIndex += 1
            case " ": scalarIndex += 1
            case let scalar where scalar.properties.isWhitespace: scalarIndex += 1
            case "#": while scalarIndex < scalars.count, scalars[scalarIndex] != "\n" { scalarIndex += 1 }
            case ";": return consume(.semicolon)
            case "{": return consume(.open)
            case "}": return consume(.close)
            case "\"", "'": return .word(readQuotedWord())
            default: return .word(readUnquotedWord())
            }
        }
        return nil
    }

    private mutating func consume(_ token: Token) -> Token {
        scalarIndex += 1
        return token
    }

    private mutating func readQuotedWord() -> String {
        let quote = scalars[scalarIndex]
        scalarIndex += 1
        var word = String.UnicodeScalarView()
        while scalarIndex < scalars.count, scalars[scalarIndex] != quote { appendCharacter(into: &word) }
        scalarIndex += 1
        return String(word)
    }

    private mutating func readUnquotedWord() -> String {
        var word = String.UnicodeScalarView()
        while scalarIndex < scalars.count {
            switch scalars[scalarIndex] {
            case " ", "\t", "\n", ";": return String(word)
            // In a variable such as ${name} braces belong to the word.
            case "{" where word.last != "$": return String(word)
            default: appendCharacter(into: &word)
            }
        }
        return String(word)
    }

    /// Appends the next character to a word, resolving escapes.
    ///
    /// Regex backslashes are preserved.
    private mutating func appendCharacter(into word: inout String.UnicodeScalarView) {
        if scalars[scalarIndex] == "\\", scalarIndex + 1 < scalars.count {
            let next = scalars[scalarIndex + 1]
            let escapes: [Unicode.Scalar: Unicode.Scalar] = [
                "\"": "\"", "'": "'", "\\": "\\", "t": "\t", "r": "\r", "n": "\n",
            ]
            if let scalar = escapes[next] { word.append(scalar) } else { word.append(contentsOf: ["\\", next]) }
            if next == "\n" { currentLine += 1 }
            scalarIndex += 2
            return
        }
        if scalars[scalarIndex] == "\n" { currentLine += 1 }
        word.append(scalars[scalarIndex])
        scalarIndex += 1
    }
}
