import Base
import FoundationEssentials

/// Encodes canonical JSON, with sorted keys and a trailing line feed, and decodes JSON.
enum JSONDocumentCodec {
    /// The key in a decoder's `userInfo` for whether the document is a ``TrafficStatsDocument``.
    static let trafficStatsKey: CodingUserInfoKey? = CodingUserInfoKey(rawValue: "includesTrafficStats")

    static func encode(_ value: some Encodable) throws -> [UInt8] {
        var bytes: [UInt8] = try JSONWriter.bytes(of: value, includesTrafficStats: value is any TrafficStatsDocument)
        bytes.append(UInt8(ascii: "\n"))
        return bytes
    }

    /// Decodes a value, or throws `DecodingError`.
    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws -> Value {
        guard let text = TextFile(bytes), JSONLimits.isWithinLimits(text.bytes) else {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "invalid JSON"))
        }
        let decoder = JSONDecoder()
        if let trafficStatsKey { decoder.userInfo[trafficStatsKey] = type is any TrafficStatsDocument.Type }
        return try decoder.decode(type, from: Data(text.bytes))
    }
}
