import Base

/// A styled line of terminal output.
package struct ScreenLine: Equatable {
    package enum Style: String {
        case plain = ""
        case heading = "\u{1B}[1m"
        case warning = "\u{1B}[33m"
        case alarm = "\u{1B}[31m"
    }

    /// The text, with control characters escaped.
    package let text: String
    package var style: Style

    package init(text: String, style: Style = .plain) {
        self.text = TextSanitizer.sanitize(text)
        self.style = style
    }

    /// The text wrapped in its style's ANSI escape sequences.
    package var ansiStyledText: String {
        style == .plain ? text : style.rawValue + text + "\u{1B}[0m"
    }

    /// Breaks the line at spaces, and indents each continuation by `indent` columns.
    package func wrapped(to width: Int, indent: Int) -> [ScreenLine] {
        guard text.count > width, let space = text.prefix(width + 1).dropFirst(indent + 1).lastIndex(of: " ") else {
            return [self]
        }
        let rest: String = String(repeating: " ", count: indent) + text[space...].drop { $0 == " " }
        return [ScreenLine(text: String(text[..<space]), style: style)]
            + ScreenLine(text: rest, style: style).wrapped(to: width, indent: indent)
    }

    /// Truncates lines to the screen size, ending with a count of the omitted lines.
    package static func truncatedToScreen(_ lines: [ScreenLine], rows: Int, columns: Int) -> [ScreenLine] {
        let rows = max(2, rows)
        var fitted = lines
        if lines.count > rows {
            fitted = Array(lines.prefix(rows - 1))
            fitted.append(ScreenLine(text: "... and \(lines.count - fitted.count) more lines"))
        }
        return fitted.map { ScreenLine(text: String($0.text.prefix(max(1, columns))), style: $0.style) }
    }
}
