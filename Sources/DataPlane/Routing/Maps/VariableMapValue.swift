import ApusConfiguration

enum VariableMapValue: Sendable {
    case text(ArraySlice<UInt8>)
    /// A template with request variables.
    case template(CompiledTemplate)

    init(_ text: some Sequence<UInt8>) {
        let bytes = Array(text)
        guard bytes.contains(UInt8(ascii: "$")),
            let template = CompiledTemplate(String(decoding: bytes, as: UTF8.self), for: .text)
        else {
            self = .text(bytes[...])
            return
        }
        self = .template(template)
    }
}

/// The distinct values of a map table, numbered from 0.
struct InternedVariableMapValues: Sendable {
    private var indicesByValue = ByteStringTable()
    private var templatesByIndex: [Int: VariableMapValue] = [:]

    subscript(number: Int) -> VariableMapValue {
        self.templatesByIndex[number] ?? .text(self.indicesByValue.key(at: number))
    }

    /// Interns a map value and returns its index.
    mutating func intern(_ value: ArraySlice<UInt8>) -> Int {
        value.withUnsafeBytes { value in
            let next = self.indicesByValue.count
            let number = self.indicesByValue.insertIfAbsent(next, forKey: value)
            if number == next, value.contains(UInt8(ascii: "$")) {
                self.templatesByIndex[number] = VariableMapValue(value)
            }
            return number
        }
    }
}

struct VariableMapEntry {
    let key: ArraySlice<UInt8>
    let value: ArraySlice<UInt8>
    /// The line number in the file; nil for an inline entry.
    let line: Int?
}

/// An error in a map, with a suggested fix.
package struct VariableMapLoadError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    /// Creates an error about one map entry.
    init(_ problem: String, in entry: VariableMapEntry) {
        var shown = String(decoding: entry.key.prefix(64), as: UTF8.self)
        if entry.key.count > 64 { shown += "..." }
        self.init((entry.line.map { "\($0): " } ?? "") + "\"\(shown)\" \(problem)")
    }
}
