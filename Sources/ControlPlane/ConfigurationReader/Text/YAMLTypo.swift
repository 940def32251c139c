import ApusConfiguration

/// A missing quote or space, which libyaml usually reports only several lines later.
struct YAMLTypo {
    var message: String
    /// Where the character is missing, or where the unclosed string starts.
    var location: SourceLocation

    /// Finds the typo that caused an error, if any.
    init?(_ error: LibYAMLError, in yaml: String) {
        if let context = error.context, context.text == "while scanning a quoted scalar" {
            self.init(unclosedStringAt: context.location, in: yaml)
        } else if let context = error.context, context.text == "while scanning a simple key" {
            self.init(keyWithoutSpaceAt: context.location, in: yaml)
        } else if let scalar = error.precedingScalar, scalar.mayHaveCausedError(at: error.location) {
            if scalar.isPlain {
                self.init(keyWithoutSpaceAt: scalar.begin, in: yaml)
            } else if scalar.begin.line < scalar.end.line {
                self.init(unclosedStringAt: scalar.begin, in: yaml)
            } else {
                self.init(stringClosedEarlyAt: scalar.begin, in: yaml)
            }
        } else {
            return nil
        }
    }

    private init(unclosedStringAt begin: SourceLocation, in yaml: String) {
        let quote = Self.restOfLine(of: yaml, from: begin).prefix(1)
        location = begin
        message = "the string that begins here has no closing \(quote) on its line"
    }

    private init(stringClosedEarlyAt begin: SourceLocation, in yaml: String) {
        let quote = Self.restOfLine(of: yaml, from: begin).prefix(1)
        let inner = quote == "'" ? "''" : "\\\""
        location = begin
        message =
            "unexpected text after the quoted string that begins here; check its closing \(quote), "
            + "and escape an inner \(quote) as \(inner)"
    }

    /// Detects a missing space after a key's colon, as in `pool:web`; nil otherwise.
    private init?(keyWithoutSpaceAt begin: SourceLocation, in yaml: String) {
        let line = YAMLSourceText.line(begin.line, of: yaml).unicodeScalars
        let rest = Self.restOfLine(of: yaml, from: begin)
        let key = rest.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
        let value = rest.dropFirst(key.count)
        guard key.first?.isLetter == true, value.first == ":", let next = value.dropFirst().first, !next.isWhitespace
        else { return nil }
        // In a list item, a colon without a space is no typo if it is part of an address, such as localhost:8000,
        // unix:/run/web.sock or http://web.
        let isElement = line.prefix(begin.column - 1).last { $0 != " " } == "-"
        if isElement, next == "/" || value.dropFirst().prefix(while: { !$0.isWhitespace }).allSatisfy(\.isNumber) {
            return nil
        }
        location = begin
        location.column += key.count + 1
        message = "put a space after the colon of \(DiagnosticFormatter.quoted("\(key):"))"
    }

    private static func restOfLine(of yaml: String, from position: SourceLocation) -> String {
        String(YAMLSourceText.line(position.line, of: yaml).unicodeScalars.dropFirst(position.column - 1))
    }
}

extension LibYAMLError.Scalar {
    /// Whether this scalar may have caused the error at `position`: the error directly follows it, or is on the last
    /// line of a multi-line scalar.
    fileprivate func mayHaveCausedError(at position: SourceLocation) -> Bool {
        self.end == position || self.begin.line < self.end.line && self.end.line == position.line
    }
}
