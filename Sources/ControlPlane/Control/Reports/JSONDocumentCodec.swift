/// Encodes canonical JSON, with sorted keys and a trailing line feed, and decodes JSON.
enum JSONDocumentCodec {
    static func encode(_ value: some Encodable) throws -> [UInt8] {
        var bytes: [UInt8] = try JSONWriter.bytes(of: value, includesTrafficStats: value is any TrafficStatsDocument)
        bytes.append(UInt8(ascii: "\n"))
        return bytes
    }

    /// Decodes a value, or throws `DecodingError`.
    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws -> Value {
        try Value(from: JSONReader(bytes, includesTrafficStats: type is any TrafficStatsDocument.Type))
    }
}
