import Base
import HTTPWire

/// An output buffer for JSON that sorts object keys and escapes terminal control characters.
struct JSONBuffer {
    /// An object or array that is being written.
    private struct OpenContainer {
        let isObject: Bool
        /// The container's start offset in `bytes`.
        let startOffset: Int
        /// The index in `members` of the container's first key-value pair.
        let firstMemberIndex: Int
    }

    /// The byte offsets of an object member's key and value.
    private struct ObjectMemberOffsets {
        let start: Int
        let keyEnd: Int
        var end = 0
    }

    private(set) var bytes: [UInt8] = []
    private var openContainers: [OpenContainer] = []
    /// The key-value pairs of all JSON objects that are still open.
    private var members: [ObjectMemberOffsets] = []

    /// The number of open objects and arrays.
    var depth: Int { openContainers.count }

    // MARK: Objects and arrays

    mutating func beginContainer(isObject: Bool) {
        openContainers.append(
            OpenContainer(isObject: isObject, startOffset: bytes.count, firstMemberIndex: members.count)
        )
        bytes.append(UInt8(ascii: isObject ? "{" : "["))
    }

    /// Writes a key into the object at `depth`.
    ///
    /// The caller must write the value next.
    mutating func beginMember(_ key: String, depth: Int) {
        closeContainers(downTo: depth)
        endMember()
        let start = bytes.count
        append(key)
        members.append(ObjectMemberOffsets(start: start, keyEnd: bytes.count))
        bytes.append(UInt8(ascii: ":"))
    }

    /// Starts an element of the array at `depth`.
    ///
    /// The caller must write the value next.
    mutating func beginElement(depth: Int) {
        closeContainers(downTo: depth)
        if bytes.count > openContainers[depth - 1].startOffset + 1 { bytes.append(UInt8(ascii: ",")) }
    }

    /// Closes open containers until `depth` remain.
    mutating func closeContainers(downTo depth: Int) {
        precondition(depth <= openContainers.count, "a JSON container was written to after it was closed")
        while let last = openContainers.last, openContainers.count > depth {
            if last.isObject { endObject(last) } else { bytes.append(UInt8(ascii: "]")) }
            openContainers.removeLast()
        }
    }

    /// Ends the current key-value pair of the innermost open JSON object.
    private mutating func endMember() {
        if let last = openContainers.last, members.count > last.firstMemberIndex {
            members[members.count - 1].end = bytes.count
        }
    }

    /// Sorts an object's members by key and closes the object.
    private mutating func endObject(_ object: OpenContainer) {
        endMember()
        if members.count - object.firstMemberIndex > 1 { sortMembers(of: object) }
        members.removeLast(members.count - object.firstMemberIndex)
        bytes.append(UInt8(ascii: "}"))
    }

    /// Rewrites an object's members in the order of their keys, with commas between them.
    private mutating func sortMembers(of object: OpenContainer) {
        let text: [UInt8] = Array(bytes[object.startOffset...])
        bytes.removeLast(text.count - 1)
        text.withUnsafeBufferPointer { text in
            func part(_ start: Int, _ end: Int) -> UnsafeBufferPointer<UInt8> {
                UnsafeBufferPointer(rebasing: text[(start - object.startOffset)..<(end - object.startOffset)])
            }
            members.withUnsafeMutableBufferPointer { all in
                var own = UnsafeMutableBufferPointer(rebasing: all[object.firstMemberIndex...])
                own.sort { part($0.start, $0.keyEnd).lexicographicallyPrecedes(part($1.start, $1.keyEnd)) }
            }
            for index in object.firstMemberIndex..<members.count {
                if index > object.firstMemberIndex { bytes.append(UInt8(ascii: ",")) }
                bytes += part(members[index].start, members[index].end)
            }
        }
    }

    // MARK: Values

    mutating func append(literal: StaticString) {
        bytes += UnsafeBufferPointer(start: literal.utf8Start, count: literal.utf8CodeUnitCount)
    }

    mutating func append(_ string: String) {
        bytes.append(UInt8(ascii: "\""))
        var string = string
        let isPlain = string.withUTF8 { text in
            guard text.allSatisfy(Self.needsNoEscaping) else { return false }
            bytes += text
            return true
        }
        if !isPlain { appendEscaped(string) }
        bytes.append(UInt8(ascii: "\""))
    }

    private static func needsNoEscaping(_ byte: UInt8) -> Bool {
        (0x20..<0x7F).contains(byte) && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
    }

    private mutating func appendEscaped(_ string: String) {
        for scalar in string.unicodeScalars {
            switch scalar {
            case "\"": append(literal: "\\\"")
            case "\\": append(literal: "\\\\")
            case "\n": append(literal: "\\n")
            case "\r": append(literal: "\\r")
            case "\t": append(literal: "\\t")
            case "\u{8}": append(literal: "\\b")
            case "\u{C}": append(literal: "\\f")
            case _ where TextSanitizer.isSafeToDisplay(scalar): bytes += UTF8.encode(scalar) ?? .init()
            default:
                for unit in String(scalar).utf16 {
                    bytes += "\\u\(String(0x1_0000 + Int(unit), radix: 16).dropFirst())".utf8
                }
            }
        }
    }

    mutating func append(_ number: Int) { bytes.append(decimal: number) }

    mutating func append(_ number: some BinaryInteger & CustomStringConvertible) {
        bytes.append(text: number.description)
    }

    /// Appends a number.
    ///
    /// Throws `EncodingError` for infinity and NaN.
    mutating func append(_ number: some BinaryFloatingPoint & CustomStringConvertible) throws {
        guard number.isFinite else {
            throw EncodingError.invalidValue(
                number,
                .init(codingPath: [], debugDescription: "not valid JSON: \(number)")
            )
        }
        let digits = number.description
        bytes.append(text: digits)
        if digits.hasSuffix(".0") { bytes.removeLast(2) }
    }
}
