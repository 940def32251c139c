import ApusConfiguration
import Base
import HTTPWire

/// The context in which a template is used, which determines how variables are escaped.
///
/// No value can terminate a line, string or tag, change the host, or escape from a path.
package enum TemplateEscapingContext: Sendable, Equatable {
    /// The text is inserted into an HTTP header value.
    case header
    /// A `Set-Cookie` value, where a semicolon would start another attribute.
    case cookie
    /// A header that holds a URI, such as `Location`.
    case uri
    case path
    /// The query of a URI, where an ampersand would begin another parameter.
    case query
    /// The text is inserted into a host name, which is validated after the whole template is expanded.
    case host
    /// Plain text, with no escaping.
    case text
    /// The text is inserted into HTML or XML.
    case markup
    /// The inside of a JSON string.
    case json

    /// Creates the escaping context for the value of the named header.
    init(header name: String) {
        guard name.lowercased() != "set-cookie" else {
            self = .cookie
            return
        }
        self = ["location", "content-location", "refresh", "link"].contains(name.lowercased()) ? .uri : .header
    }

    /// Creates the escaping context for a body with this media type.
    init(contentType: String) {
        switch ResponseSettings.ErrorPage.Format(contentType: contentType) {
        case .html: self = .markup
        case .json: self = .json
        case .txt, .http: self = .text
        }
    }

    /// Whether values taken from a URI stay percent-encoded in this context.
    var preservesPercentEncoding: Bool {
        switch self {
        case .header, .cookie, .uri, .path, .query: true
        case .host, .text, .markup, .json: false
        }
    }

    /// How a value's bytes are encoded.
    package enum ValueEncoding {
        /// Plain, unencoded text.
        case text
        /// A raw request path whose percent-encoding is preserved.
        case path
        case query
        /// A simple token, such as a name or number, that needs no escaping in any context.
        case word
        /// A value from one of the configuration's `maps`, which may be a whole URI.
        case reference
    }

    /// Appends literal template text without escaping, and avoids a double slash where it meets the existing output.
    func writeLiteral(_ text: [UInt8], to output: inout [UInt8]) {
        let slash = UInt8(ascii: "/")
        let isSecond = (self == .uri || self == .path) && output.last == slash && text.first == slash
        if isSecond { output += text.dropFirst() } else { output += text }
    }

    /// Appends a value, escaped for this context.
    func write(_ value: some Sequence<UInt8>, _ encoding: ValueEncoding, to output: inout [UInt8]) {
        switch self {
        case .header:
            let start: Int = output.count
            output.append(contentsOf: value)
            for index in start..<output.count where output[index] < 0x20 || output[index] == 0x7F {
                output[index] = 0x20
            }
        case .cookie:
            for byte in value {
                if byte == UInt8(ascii: ";"), encoding != .reference {
                    Self.writePercentEncoded(byte, to: &output)
                } else {
                    output.append(byte < 0x20 || byte == 0x7F ? 0x20 : byte)
                }
            }
        case .uri, .path: self.writeURI(value, encoding, to: &output)
        case .query: for byte in value { Self.writeQueryByte(byte, encoding, to: &output) }
        case .host, .text: output.append(contentsOf: value)
        case .markup: for byte in value { Self.writeMarkup(byte, to: &output) }
        case .json: Self.writeJSON(value, to: &output)
        }
    }

    private func writeURI(_ value: some Sequence<UInt8>, _ encoding: ValueEncoding, to output: inout [UInt8]) {
        guard encoding != .word else {
            output.append(contentsOf: value)
            return
        }
        var (isFirst, isBeginning) = (true, true)
        // Track whether the URI has reached its path. Before it, an unescaped `:` could end a scheme and `@` could turn
        // the host into user info.
        var isInPath = self == .path || Self.endsInURIPathOrQuery(output)
        for byte in value {
            defer { isFirst = false }
            if encoding == .reference {
                self.writeMapValueByte(byte, isFirst: isFirst, to: &output)
                continue
            }
            // Drop the second slash of `//` where URI parsers could read it as the start of a host. Keep it later in
            // the path, where it may be significant, as in an object storage key.
            let isSlash = byte == UInt8(ascii: "/")
            let isSecondSlash = isSlash && output.last == byte
            isBeginning = isBeginning && isSlash
            let isJoined = isFirst || output.count == 1 || (self == .uri && (isBeginning || encoding == .text))
            if isSecondSlash, encoding != .query, isJoined { continue }
            // Escape `?` when writing a path, where it would start a query. A regex capture can contain one if it comes
            // from a map whose lookup key includes the query.
            let isQuery = byte == UInt8(ascii: "?") && self == .path
            let mustEscape = isQuery || (isSecondSlash && encoding == .query && !(self == .uri && isInPath))
            if !mustEscape, Self.isURISafe(byte, encoding, isInPath: isInPath) {
                output.append(byte)
                if isSlash { isInPath = true }
            } else {
                Self.writePercentEncoded(byte, to: &output)
            }
        }
    }

    /// Appends one byte of a value from the configuration's `maps` to a URI, percent-encoding it unless it is visible ASCII.
    ///
    /// The value's leading slash is dropped if the output already ends with one.
    private func writeMapValueByte(_ byte: UInt8, isFirst: Bool, to output: inout [UInt8]) {
        if isFirst, byte == UInt8(ascii: "/"), output.last == byte { return }
        if (0x21...0x7E).contains(byte) { output.append(byte) } else { Self.writePercentEncoded(byte, to: &output) }
    }

    private static func writeQueryByte(_ byte: UInt8, _ encoding: ValueEncoding, to output: inout [UInt8]) {
        let isUnescaped =
            switch (encoding, byte) {
            case (_, 0...0x20), (_, 0x7F...0xFF), (_, UInt8(ascii: "#")), (.path, UInt8(ascii: "&")),
                (.path, UInt8(ascii: "+")):
                false
            case (.text, _): Self.isURISafe(byte, .text, isInPath: true)
            default: true
            }
        if isUnescaped { output.append(byte) } else { self.writePercentEncoded(byte, to: &output) }
    }

    /// Whether the URI at the end of `text` has reached its path or query.
    private static func endsInURIPathOrQuery(_ text: [UInt8]) -> Bool {
        let (slash, ends) = (UInt8(ascii: "/"), [UInt8(ascii: "/"), UInt8(ascii: "?")])
        // Find the start of the URI, since headers such as `Refresh` and `Link` have other text before it.
        let start = text.lastIndex { [0x0A, 0x20, UInt8(ascii: "<")].contains($0) }.map { $0 + 1 } ?? 0
        guard let first = text[start...].firstIndex(where: ends.contains) else { return false }
        let hasHost = text[first] == slash && text[first...].dropFirst().first == slash
        return !hasHost || text[first...].dropFirst(2).contains(where: ends.contains)
    }

    private static func writePercentEncoded(_ byte: UInt8, to output: inout [UInt8]) {
        output.append(contentsOf: "%\(byte < 16 ? "0" : "")\(String(byte, radix: 16, uppercase: true))".utf8)
    }

    /// Whether a byte needs no escape in a URI (RFC 3986 section 2.3).
    private static func isURISafe(_ byte: UInt8, _ encoding: ValueEncoding, isInPath: Bool) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"),
            UInt8(ascii: "~"), UInt8(ascii: "/"):
            true
        case UInt8(ascii: "\\"), 0...0x20, 0x7F...0xFF: false
        case UInt8(ascii: ":"), UInt8(ascii: "@"): encoding != .text && isInPath
        default: encoding != .text
        }
    }

    private static func writeMarkup(_ byte: UInt8, to output: inout [UInt8]) {
        switch byte {
        case UInt8(ascii: "&"): output.append(literal: "&amp;")
        case UInt8(ascii: "<"): output.append(literal: "&lt;")
        case UInt8(ascii: ">"): output.append(literal: "&gt;")
        case UInt8(ascii: "\""): output.append(literal: "&quot;")
        case UInt8(ascii: "'"): output.append(literal: "&#39;")
        default: output.append(byte)
        }
    }

    private static func writeJSON(_ value: some Sequence<UInt8>, to output: inout [UInt8]) {
        // Replace invalid UTF-8, which would make the whole document invalid.
        for byte in String(decoding: Array(value), as: UTF8.self).utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): output.append(contentsOf: [UInt8(ascii: "\\"), byte])
            // Escape `<` too, since `</script>` would end a script that embeds the JSON in an HTML page.
            case 0..<0x20, UInt8(ascii: "<"):
                let digits = String(byte, radix: 16)
                output.append(contentsOf: "\\u00\(digits.count == 1 ? "0" : "")\(digits)".utf8)
            default: output.append(byte)
            }
        }
    }
}
