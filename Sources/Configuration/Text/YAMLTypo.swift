/// A missing quote or space, which libyaml usually reports only several lines later.
struct YAMLTypo {
    var message: String
    /// Where the character is missing, or where the unclosed string starts.
    var location: SourceLocation

    /// Finds the typo that caused an error, if any.
    init?(_ error: YAMLError, in yaml: String) {
        if let context = error.context, context.text == "while scanning a quoted scalar" {
            self.init(unclosed: context.location, in: yaml)
        } else if let context = error.context, context.text == "while scanning a simple key" {
            self.init(keyWithoutSpace: context.location, in: yaml)
        } else if let scalar = error.scalar, scalar.explainsError(at: error.location) {
            if scalar.isPlain {
                self.init(keyWithoutSpace: scalar.begin, in: yaml)
            } else if scalar.begin.line < scalar.end.line {
                self.init(unclosed: scalar.begin, in: yaml)
            } else {
                self.init(closedEarly: scalar.begin, in: yaml)
            }
        } else {
            return nil
        }
    }

    private init(unclosed begin: SourceLocation, in yaml: String) {
        let quote = Self.restOfLine(of: yaml, from: begin).prefix(1)
        location = begin
        message = "the string that begins here has no closing \(quote) on its line"
    }

    private init(closedEarly begin: SourceLocation, in yaml: String) {
        let quote = Self.restOfLine(of: yaml, from: begin).prefix(1)
        let inner = quote == "'" ? "''" : "\\\""
        location = begin
        message =
            "the string that begins here ends at the next \(quote), and more follows; close it where it ends, "
            + "and write a \(quote) in it as \(inner)"
    }

    /// Detects a missing space after a key's colon, as in `pool:web`; nil otherwise.
    private init?(keyWithoutSpace begin: SourceLocation, in yaml: String) {
        let line = SourceText.line(begin.line, of: yaml).unicodeScalars
        let rest = Self.restOfLine(of: yaml, from: begin)
        let key = rest.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
        let value = rest.dropFirst(key.count)
        guard key.first?.isLetter == true, value.first == ":", let next = value.dropFirst().first, !next.isWhitespace
        else { return nil }
        // Elements of a list may be addresses, such as localhost:8000, unix:/run/web.sock and http://web.
        let isElement = line.prefix(begin.column - 1).last { $0 != " " } == "-"
        if isElement, next == "/" || value.dropFirst().prefix(while: { !$0.isWhitespace }).allSatisfy(\.isNumber) {
            return nil
        }
        location = begin
        location.column += key.count + 1
        message = "put a space after the colon of \(DiagnosticText.quoted("\(key):"))"
    }

    private static func restOfLine(of yaml: String, from position: SourceLocation) -> String {
        String(SourceText.line(position.line, of: yaml).unicodeScalars.dropFirst(position.column - 1))
    }
}

extension YAMLError.Scalar {
    /// Whether an error directly follows this scalar, or is on the last line of a multi-line one.
    fileprivate func explainsError(at position: SourceLocation) -> Bool {
        self.end == position || self.begin.line < self.end.line && self.end.line == position.line
    }
}
