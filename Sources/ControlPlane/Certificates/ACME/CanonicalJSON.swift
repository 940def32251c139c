import FoundationEssentials

/// Encodes JSON in a canonical form, since JWK thumbprints and replicated ACME records are hashed.
enum CanonicalJSON {
    /// Encodes a value, with its keys sorted and without white space.
    static func encode(_ value: some Encodable) -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Cannot fail, because all values consist of strings, numbers and Booleans.
        return (try? encoder.encode(value)).map { Array($0) } ?? []
    }

    /// Decodes a value, or returns nil on failure.
    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) -> Value? {
        try? JSONDecoder().decode(type, from: Data(bytes))
    }
}
