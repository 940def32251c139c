/// Turns literal text into a regex.
package enum RegexEscaper {
    /// Escapes regex metacharacters.
    package static func escaped(_ text: String) -> String {
        var escaped = ""
        for scalar in text.unicodeScalars {
            if "\\.+*?()[]{}|^$".unicodeScalars.contains(scalar) { escaped += "\\" }
            escaped.unicodeScalars.append(scalar)
        }
        return escaped
    }

    /// Returns a path regex that matches one literal path.
    package static func escapedPath(_ path: String) -> String { escaped(percentDecoded(path)) }

    /// Decodes the escapes of printable characters, because path regexes match the decoded path.
    ///
    /// Optional escapes remain: a rule that denies `%2F` must not deny every slash.
    package static func percentDecoded(_ path: String) -> String {
        let parts: [Substring] = path.split(separator: "%", omittingEmptySubsequences: false)
        var bytes: [UInt8] = Array(parts[0].utf8)
        for part in parts.dropFirst() {
            if let byte = UInt8(part.prefix(2), radix: 16), byte >= 0x80 || " ?#".utf8.contains(byte) {
                bytes += [byte] + part.utf8.dropFirst(2)
            } else {
                bytes += "%\(part)".utf8
            }
        }
        return String(validating: bytes, as: UTF8.self) ?? path
    }
}
