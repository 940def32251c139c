/// A value that lists its JSON keys once, for both encoding and decoding.
package protocol JSONRecord: Codable {
    /// Creates an empty value to decode into.
    init()

    mutating func fields(_ json: inout JSONFields) throws
}

extension JSONRecord {
    package init(from decoder: any Decoder) throws {
        self.init()
        var json = try JSONFields(decoder)
        try fields(&json)
    }

    package func encode(to encoder: any Encoder) throws {
        guard let writer = encoder as? JSONWriter else {
            throw EncodingError.invalidValue(
                self,
                .init(codingPath: [], debugDescription: "a JSONRecord must be encoded with JSONDocument")
            )
        }
        var (value, json) = (self, JSONFields(writer))
        try value.fields(&json)
    }
}

/// Marks a document that reports traffic rates for pools and backends and omits nil values.
///
/// Other documents report counters and encode nil as null.
protocol TrafficDocument {}

/// Encodes or decodes the fields of one JSON object.
package struct JSONFields {
    struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    static let includesTrafficUserInfoKey = CodingUserInfoKey(rawValue: "traffic")

    /// Whether the object is a part of a ``TrafficDocument``.
    let includesTraffic: Bool
    private let input: KeyedDecodingContainer<Key>?
    /// The writer and the object's nesting depth, when encoding.
    private var output: (writer: JSONWriter, depth: Int)?

    fileprivate init(_ decoder: any Decoder) throws {
        includesTraffic = Self.includesTrafficUserInfoKey.map { decoder.userInfo[$0] != nil } ?? false
        input = try decoder.container(keyedBy: Key.self)
    }

    fileprivate init(_ writer: JSONWriter) {
        includesTraffic = writer.includesTraffic
        input = nil
        output = (writer, writer.beginObject())
    }

    private func write(_ name: String, _ value: some Encodable) throws {
        guard let output else { return }
        try output.writer.encode(value, for: name, depth: output.depth)
    }

    /// Encodes or decodes a required JSON field, which every release writes.
    mutating func value<Value: Codable>(_ name: String, _ value: inout Value) throws {
        if let input { value = try input.decode(Value.self, forKey: Key(stringValue: name)) }
        try write(name, value)
    }

    /// Encodes or decodes an optional JSON field.
    ///
    /// Nil is omitted in a ``TrafficDocument`` and encoded as null elsewhere.
    mutating func value<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        if includesTraffic { try optional(name, &value) } else { try nullable(name, &value) }
    }

    /// Encodes or decodes a JSON field that older releases omit, in which case it decodes as `missing`.
    mutating func defaulted<Value: Codable>(_ name: String, _ value: inout Value, missing: Value) throws {
        if let input { value = try input.decodeIfPresent(Value.self, forKey: Key(stringValue: name)) ?? missing }
        try write(name, value)
    }

    /// Encodes or decodes an optional JSON field that is null when nil, so scripts can rely on the key.
    mutating func nullable<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        try optional(name, &value)
        if value == nil { try write(name, value) }
    }

    /// Encodes or decodes an optional JSON field that is omitted when nil.
    mutating func optional<Value: Codable>(_ name: String, _ value: inout Value?) throws {
        if let input { value = try input.decodeIfPresent(Value.self, forKey: Key(stringValue: name)) }
        if let value { try write(name, value) }
    }
}
