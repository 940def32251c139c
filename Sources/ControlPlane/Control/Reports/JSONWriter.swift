/// A streaming JSON encoder that writes into a ``JSONBuffer``.
///
/// Reports on thousands of backends are requested every second. Foundation's encoder builds a tree of the whole
/// document and takes several times as long.
///
/// A nested container is closed when its parent receives the next value.
final class JSONWriter: Encoder {
    let codingPath: [any CodingKey] = []
    let userInfo: [CodingUserInfoKey: Any] = [:]
    /// Whether pools and backends are written with traffic rates instead of counters, and nil values are omitted.
    let includesTrafficStats: Bool
    private(set) var buffer = JSONBuffer()

    private init(includesTraffic: Bool) { self.includesTrafficStats = includesTraffic }

    /// Encodes a value.
    ///
    /// Throws `EncodingError` for infinity and NaN.
    static func bytes(of value: some Encodable, includesTrafficStats: Bool = false) throws -> [UInt8] {
        let writer = JSONWriter(includesTraffic: includesTrafficStats)
        try writer.encode(value)
        return writer.buffer.bytes
    }

    /// Begins an object, whose members ``encode(_:for:depth:)`` writes; returns its depth.
    func beginObject() -> Int {
        buffer.beginContainer(isObject: true)
        return buffer.depth
    }

    /// Writes a key-value pair into the open JSON object at the given nesting depth.
    func encode(_ value: some Encodable, for key: String, depth: Int) throws {
        buffer.beginMember(key, depth: depth)
        try encode(value)
    }

    func encodeNil(for key: String, depth: Int) { beginMember(key, depth: depth).encodeNil() }

    func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(JSONObjectWriter(writer: self, depth: beginObject()))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        buffer.beginContainer(isObject: false)
        return JSONArrayWriter(writer: self, depth: buffer.depth)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    fileprivate func beginMember(_ key: String, depth: Int) -> JSONWriter {
        buffer.beginMember(key, depth: depth)
        return self
    }

    fileprivate func beginElement(depth: Int) -> JSONWriter {
        buffer.beginElement(depth: depth)
        return self
    }
}

extension JSONWriter: SingleValueEncodingContainer {
    func encodeNil() { buffer.append(literal: "null") }
    func encode(_ value: Bool) { buffer.append(literal: value ? "true" : "false") }
    func encode(_ value: String) { buffer.append(value) }
    func encode(_ value: Double) throws { try buffer.append(value) }
    func encode(_ value: Float) throws { try buffer.append(value) }
    func encode(_ value: Int) { buffer.append(value) }
    func encode(_ value: Int8) { buffer.append(value) }
    func encode(_ value: Int16) { buffer.append(value) }
    func encode(_ value: Int32) { buffer.append(value) }
    func encode(_ value: Int64) { buffer.append(value) }
    func encode(_ value: UInt) { buffer.append(value) }
    func encode(_ value: UInt8) { buffer.append(value) }
    func encode(_ value: UInt16) { buffer.append(value) }
    func encode(_ value: UInt32) { buffer.append(value) }
    func encode(_ value: UInt64) { buffer.append(value) }

    func encode(_ value: some Encodable) throws {
        let (depth, start) = (buffer.depth, buffer.bytes.count)
        try value.encode(to: self)
        buffer.closeContainers(downTo: depth)
        // A value that wrote nothing has no properties, so encode it as an empty object.
        if buffer.bytes.count == start { buffer.append(literal: "{}") }
    }
}

private struct JSONObjectWriter<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let writer: JSONWriter
    let depth: Int
    var codingPath: [any CodingKey] { [] }

    func encodeNil(forKey key: Key) { writer.encodeNil(for: key.stringValue, depth: depth) }
    func encode(_ value: some Encodable, forKey key: Key) throws {
        try writer.encode(value, for: key.stringValue, depth: depth)
    }

    func nestedContainer<Inner>(keyedBy type: Inner.Type, forKey key: Key) -> KeyedEncodingContainer<Inner> {
        writer.beginMember(key.stringValue, depth: depth).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        writer.beginMember(key.stringValue, depth: depth).unkeyedContainer()
    }

    func superEncoder() -> any Encoder { writer.beginMember("super", depth: depth) }
    func superEncoder(forKey key: Key) -> any Encoder { writer.beginMember(key.stringValue, depth: depth) }
}

private struct JSONArrayWriter: UnkeyedEncodingContainer {
    let writer: JSONWriter
    let depth: Int
    private(set) var count = 0
    var codingPath: [any CodingKey] { [] }

    init(writer: JSONWriter, depth: Int) { (self.writer, self.depth) = (writer, depth) }

    private mutating func beginElement() -> JSONWriter {
        count += 1
        return writer.beginElement(depth: depth)
    }

    mutating func encodeNil() { beginElement().encodeNil() }
    mutating func encode(_ value: some Encodable) throws { try beginElement().encode(value) }

    mutating func nestedContainer<Inner>(keyedBy type: Inner.Type) -> KeyedEncodingContainer<Inner> {
        beginElement().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { beginElement().unkeyedContainer() }
    mutating func superEncoder() -> any Encoder { beginElement() }
}
