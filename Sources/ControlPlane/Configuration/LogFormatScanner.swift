/// Follows the literal text of an access log format, to tell which of its variables are inside a JSON object.
///
/// An object begins with `{"`, possibly after a prefix such as rsyslog's `@cee:`.
package struct LogFormatScanner {
    /// The surroundings of a variable.
    package enum Context: Sendable {
        case plain
        /// Inside a JSON string, or another place where a value cannot begin.
        case jsonString
        /// The whole value of a member or an element, without quotes.
        case jsonValue
    }

    /// The context outside of objects; nil before the format's first byte.
    private var outerContext: Context?
    private var depth: Int = 0
    private var isInString: Bool = false
    /// The last byte that was not a blank or escaped; 0 after a variable.
    private var previous: UInt8 = 0

    /// Creates a scanner at the start of a format.
    package init() {}

    /// Moves past literal text.
    package mutating func scan(_ text: some StringProtocol) {
        for byte in text.utf8 {
            if outerContext == nil { outerContext = byte == UInt8(ascii: "{") ? .jsonString : .plain }
            if isInString, previous == UInt8(ascii: "\\") {
                previous = 0
                continue
            }
            switch byte {
            case UInt8(ascii: " "), UInt8(ascii: "\t"): continue
            case UInt8(ascii: "\""):
                if depth == 0, previous == UInt8(ascii: "{") { depth = 1 }
                if depth > 0 { isInString.toggle() }
            case UInt8(ascii: "{") where depth > 0 && !isInString: depth += 1
            case UInt8(ascii: "}") where depth > 0 && !isInString: depth -= 1
            default: break
            }
            previous = byte
        }
    }

    /// Moves past a variable, and returns its context.
    package mutating func scanVariable() -> Context {
        let outer: Context = outerContext ?? .plain
        let beginsValue: Bool = !isInString && ":[,".utf8.contains(previous)
        (outerContext, previous) = (outer, 0)
        return depth == 0 ? outer : beginsValue ? .jsonValue : .jsonString
    }
}
