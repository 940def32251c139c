import ApusConfiguration

/// Decodes and checks a file's text before libyaml parses it.
enum YAMLSourceText {
    struct Problem: Error {
        var message: String
        var location: SourceLocation
    }

    /// The first character that YAML forbids (YAML 1.1, 5.1: the printable characters).
    static func forbiddenCharacter(in text: String) -> Problem? {
        var location = SourceLocation(line: 1, column: 1)
        var previous: Unicode.Scalar = " "
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 0x09, 0x0A, 0x0D, 0x20...0x7E, 0x85, 0xA0...0xD7FF, 0xE000...0xFFFD, 0x10000...0x10FFFF:
                break
            default:
                return Problem(
                    message: "contains the control character \(DiagnosticFormatter.codePoint(scalar)); remove it",
                    location: location
                )
            }
            location.advance(over: scalar, after: previous)
            previous = scalar
        }
        return nil
    }

    /// Where the first byte sequence that is not UTF-8 begins.
    static func firstInvalidUTF8(in bytes: [UInt8]) -> SourceLocation {
        var location = SourceLocation(line: 1, column: 1)
        var parser = Unicode.UTF8.ForwardParser()
        var rest = bytes.makeIterator()
        var previous: Unicode.Scalar = " "
        while case .valid(let encoded) = parser.parseScalar(from: &rest) {
            let scalar = Unicode.UTF8.decode(encoded)
            location.advance(over: scalar, after: previous)
            previous = scalar
        }
        return location
    }

    /// Clamps an error location to the end of the text, since libyaml may report a position one line past it.
    static func clamp(_ location: SourceLocation, to text: String) -> SourceLocation {
        var end = SourceLocation(line: 1, column: 1)
        var previous: Unicode.Scalar = " "
        for scalar in text.unicodeScalars {
            end.advance(over: scalar, after: previous)
            previous = scalar
        }
        return location.line > end.line ? end : location
    }

    /// The text of a line, counted from 1; empty past the end.
    static func line(_ lineNumber: Int, of text: String) -> String {
        var position = SourceLocation(line: 1, column: 1)
        var previous: Unicode.Scalar = " "
        var line = String.UnicodeScalarView()
        for scalar in text.unicodeScalars {
            let current = position.line
            position.advance(over: scalar, after: previous)
            previous = scalar
            if current == lineNumber, position.line == lineNumber, scalar != "\n" {
                line.append(scalar)
            } else if position.line > lineNumber {
                break
            }
        }
        return String(line)
    }
}

extension SourceLocation {
    /// Steps over one character, counting lines and columns as libyaml does.
    mutating func advance(over scalar: Unicode.Scalar, after previous: Unicode.Scalar) {
        switch scalar {
        case "\n" where previous == "\r":
            break
        case "\n", "\r", "\u{85}", "\u{2028}", "\u{2029}":
            line += 1
            column = 1
        default:
            column += 1
        }
    }
}
