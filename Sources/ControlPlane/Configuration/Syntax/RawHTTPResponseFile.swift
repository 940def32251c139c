import Base

/// A file that holds a complete HTTP response, such as an HAProxy error file.
package struct RawHTTPResponseFile {
    package let statusLine: String
    /// The headers in the file's order, with lowercase names.
    package private(set) var headers: [(name: String, value: String)] = []
    /// Everything after the first blank line, unchanged.
    package let body: String

    /// Parses a file with any line endings; nil if it lacks a status line or a blank line after the headers.
    package init?(_ text: String) {
        var rest = text.drop(while: \.isWhitespace).utf8
        guard rest.starts(with: "HTTP/".utf8) else { return nil }
        let lineEnd = UInt8(ascii: rest.contains(UInt8(ascii: "\n")) ? "\n" : "\r")
        var lines: [String] = []
        repeat {
            guard let end = rest.firstIndex(of: lineEnd) else { return nil }
            lines.append(String(decoding: rest[..<end], as: UTF8.self).trimmed)
            rest = rest[end...].dropFirst()
        } while lines.last != ""
        statusLine = lines[0]
        body = String(decoding: rest, as: UTF8.self)
        for line in lines.dropFirst() {
            let parts = line.split(separator: ":", maxSplits: 1)
            if parts.count == 2 { headers.append((parts[0].trimmed.lowercased(), parts[1].trimmed)) }
        }
    }
}
