/// Settings serialized into one buffer, which takes a fifth of the memory and is fast to compare.
struct SerializedSettings: Sendable, Equatable {
    private enum Kind: UInt8 {
        case text, list, mapping
    }

    /// The serialized settings: each value is stored as its type, length and content, preceded by its key in a mapping.
    private var bytes: [UInt8] = []

    init(_ settings: Settings) {
        write(.mapping(settings))
        // Copy the array to release its unused capacity.
        bytes = bytes.withUnsafeBufferPointer { Array($0) }
    }

    var settings: Settings {
        var rest = bytes[...]
        return Self.read(from: &rest).settings
    }

    private mutating func write(_ setting: Setting) {
        switch setting {
        case .text(let text):
            writeHeader(.text, count: text.utf8.count)
            bytes += text.utf8
        case .list(let elements):
            writeHeader(.list, count: elements.count)
            for element in elements { write(element) }
        case .mapping(let settings):
            writeHeader(.mapping, count: settings.entries.count)
            for entry in settings.entries {
                write(.text(entry.key))
                write(entry.value)
            }
        }
    }

    /// Writes a value's header: its type, then its length as a little-endian base-128 varint.
    private mutating func writeHeader(_ kind: Kind, count: Int) {
        bytes.append(kind.rawValue)
        var rest = count
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(rest))
    }

    private static func read(from remainingBytes: inout ArraySlice<UInt8>) -> Setting {
        let kind = Kind(rawValue: remainingBytes.removeFirst())
        var (count, shift) = (0, 0)
        while let byte = remainingBytes.popFirst() {
            count |= Int(byte & 0x7F) << shift
            if byte < 0x80 { break }
            shift += 7
        }
        switch kind {
        case .text:
            defer { remainingBytes.removeFirst(count) }
            return .text(String(decoding: remainingBytes.prefix(count), as: UTF8.self))
        case .list:
            return .list((0..<count).map { _ in read(from: &remainingBytes) })
        case .mapping:
            let entries = (0..<count).map { _ in
                Settings.Entry(key: read(from: &remainingBytes).text ?? "", value: read(from: &remainingBytes))
            }
            return .mapping(Settings(entries: entries))
        case nil:
            preconditionFailure("serialized configuration settings contain an unknown value type tag")
        }
    }
}
