/// Percent-encoding for names in space-separated records.
package enum PercentEncoding {
    private static let hexDigits = Array("0123456789ABCDEF".utf8)

    /// Encodes all characters but letters, digits and `-._:[]`; an empty name becomes a lone `%`.
    package static func encode(_ name: String) -> String {
        if name.isEmpty { return "%" }
        var text: [UInt8] = []
        for byte in name.utf8 {
            if Self.needsNoEncoding(byte) {
                text.append(byte)
            } else {
                text += [UInt8(ascii: "%"), Self.hexDigits[Int(byte >> 4)], Self.hexDigits[Int(byte & 15)]]
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Encodes a URL component, keeping only unreserved characters (RFC 3986 section 2.3).
    package static func encodeURLComponent(_ bytes: some Sequence<UInt8>) -> String {
        var text: [UInt8] = []
        for byte in bytes {
            if byte == UInt8(ascii: "~") || Self.needsNoEncoding(byte) && !":[]".utf8.contains(byte) {
                text.append(byte)
            } else {
                text += [UInt8(ascii: "%"), Self.hexDigits[Int(byte >> 4)], Self.hexDigits[Int(byte & 15)]]
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes the output of ``encode(_:)``; nil for invalid input.
    package static func decode(_ text: String) -> String? {
        if text == "%" { return "" }
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                guard Self.needsNoEncoding(byte) else { return nil }
                bytes.append(byte)
                continue
            }
            guard let high = rest.popFirst().flatMap({ Self.hexDigits.firstIndex(of: $0) }),
                let low = rest.popFirst().flatMap({ Self.hexDigits.firstIndex(of: $0) })
            else { return nil }
            bytes.append(UInt8(high << 4 | low))
        }
        return bytes.isEmpty ? nil : String(validating: bytes, as: UTF8.self)
    }

    private static func needsNoEncoding(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        default:
            "-._:[]".utf8.contains(byte)
        }
    }
}
