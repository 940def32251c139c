/// Values that diagnostics must not show.
package struct Secrets: Sendable, Equatable, CustomStringConvertible {
    package static let placeholder: String = "(hidden)"
    /// Shorter values occur in unrelated text all the time, and hiding them there would only reveal them.
    private static let minLength: Int = 4

    private let values: [[UInt8]]

    package init(_ values: [String] = []) {
        self.values = Set(values).sorted().map { Array($0.utf8) }.filter { $0.count >= Self.minLength }
    }

    package var description: String { Self.placeholder }

    /// Replaces the secrets in a string, even if they are percent-encoded or overlap.
    package func redact(_ text: String) -> String {
        guard !self.values.isEmpty else { return text }
        let bytes: [UInt8] = Array(text.utf8)
        var result: [UInt8] = []
        var hiddenEnd: Int = 0
        for index in bytes.indices {
            for value in self.values {
                guard
                    let end = Self.end(of: value, in: bytes, from: index, decodes: false)
                        ?? Self.end(of: value, in: bytes, from: index, decodes: true)
                else { continue }
                if index >= hiddenEnd { result += Self.placeholder.utf8 }
                hiddenEnd = max(hiddenEnd, end)
            }
            if index >= hiddenEnd { result.append(bytes[index]) }
        }
        return String(decoding: result, as: UTF8.self)
    }

    /// Returns where a value ends if it begins at `start`.
    private static func end(of value: [UInt8], in bytes: [UInt8], from start: Int, decodes: Bool) -> Int? {
        var index: Int = start
        for byte in value {
            guard index < bytes.count else { return nil }
            if decodes, bytes[index] == UInt8(ascii: "%"), index + 2 < bytes.count,
                UInt8(String(decoding: bytes[index + 1...index + 2], as: UTF8.self), radix: 16) == byte
            {
                index += 3
            } else if bytes[index] == byte || byte == UInt8(ascii: " ") && bytes[index] == UInt8(ascii: "+") {
                index += 1
            } else {
                return nil
            }
        }
        return index
    }
}
