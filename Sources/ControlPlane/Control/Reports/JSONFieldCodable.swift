/// A value that lists its JSON keys once, for both encoding and decoding.
package protocol JSONFieldCodable: Codable {
    /// Creates an empty value to decode into.
    init()

    mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws
}

extension JSONFieldCodable {
    package init(from decoder: any Decoder) throws {
        guard let key = JSONDocumentCodec.trafficStatsKey, let includesTrafficStats = decoder.userInfo[key] as? Bool
        else {
            throw DecodingError.dataCorrupted(
                .init(codingPath: [], debugDescription: "a JSONFieldCodable must be decoded with JSONDocumentCodec")
            )
        }
        self.init()
        var json = try JSONFieldCoder(decoder, includesTrafficStats: includesTrafficStats)
        try encodeOrDecodeFields(&json)
    }

    package func encode(to encoder: any Encoder) throws {
        guard let writer = encoder as? JSONWriter else {
            throw EncodingError.invalidValue(
                self,
                .init(codingPath: [], debugDescription: "a JSONFieldCodable must be encoded with JSONDocumentCodec")
            )
        }
        var (value, json) = (self, JSONFieldCoder(writer))
        try value.encodeOrDecodeFields(&json)
    }
}

/// Marks an admin API response in which pools and backends have traffic rates instead of cumulative counters.
///
/// Such a response also omits nil values, which other responses encode as null.
protocol TrafficStatsDocument {}

/// Encodes or decodes the fields of one JSON object.
package struct JSONFieldCoder {
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    /// Whether pools and backends are coded with traffic rates instead of counters, and nil values are omitted.
    let includesTrafficStats: Bool
    private var input: KeyedDecodingContainer<Key>?
    /// The writer and the object's nesting depth, when encoding.
    private var output: (writer: JSONWriter, depth: Int)?

    fileprivate init(_ decoder: any Decoder, includesTrafficStats: Bool) throws {
        self.includesTrafficStats = includesTrafficStats
        input = try decoder.container(keyedBy: Key.self)
    }

    fileprivate init(_ writer: JSONWriter) {
        includesTrafficStats = writer.includesTrafficStats
        output = (writer, writer.beginObject())
    }

    /// Returns nil if the field is missing or null.
    private func read<Value: Decodable>(_ name: String) throws -> Value? {
        try input?.decodeIfPresent(Value.self, forKey: Key(stringValue: name))
    }

    private func write(_ name: String, _ value: some Encodable) throws {
        guard let output else { return }
        try output.writer.encode(value, for: name, depth: output.depth)
    }

    /// Encodes or decodes a required JSON field.
    mutating func field<Value: Codable>(_ name: String, _ value: inout Value) throws {
        if let input { value = try input.decode(Value.self, forKey: Key(stringValue: name)) }
        try write(name, value)
    }

    /// Encodes or decodes an optional JSON field.
    ///
    /// Nil is omitted in a ``TrafficStatsDocument`` and encoded as null elsewhere.
    mutating func field<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        if includesTrafficStats { try optionalField(name, &value) } else { try nullableField(name, &value) }
    }

    /// Encodes or decodes a JSON field that may be missing, in which case it decodes as `defaultValue`.
    mutating func fieldWithDefault<Value: Codable>(_ name: String, _ value: inout Value, ifMissing defaultValue: Value)
        throws
    {
        if input != nil { value = try read(name) ?? defaultValue }
        try write(name, value)
    }

    /// Encodes or decodes an optional JSON field that is null when nil, so scripts can rely on the key.
    mutating func nullableField<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        try optionalField(name, &value)
        if value == nil, let output { output.writer.encodeNil(for: name, depth: output.depth) }
    }

    /// Encodes or decodes an optional JSON field that is omitted when nil.
    mutating func optionalField<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        if input != nil { value = try read(name) }
        if let value { try write(name, value) }
    }
}
