import ApusConfiguration

enum MapValue: Sendable {
    case text([UInt8])
    /// A template with request variables.
    case template(CompiledTemplate)

    init(_ text: some Sequence<UInt8>) {
        let bytes = Array(text)
        guard bytes.contains(UInt8(ascii: "$")),
            let template = CompiledTemplate(String(decoding: bytes, as: UTF8.self), for: .text)
        else {
            self = .text(bytes)
            return
        }
        self = .template(template)
    }
}

struct MapEntry {
    let key: ArraySlice<UInt8>
    let value: ArraySlice<UInt8>
    /// The line number in the file; nil for an inline entry.
    let line: Int?
}

/// An error in a map, with a suggested fix.
package struct MapError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    /// Creates an error about one entry.
    init(_ problem: String, in entry: MapEntry) {
        var shown = String(decoding: entry.key.prefix(64), as: UTF8.self)
        if entry.key.count > 64 { shown += "..." }
        self.init((entry.line.map { "\($0): " } ?? "") + "\"\(shown)\" \(problem)")
    }
}
