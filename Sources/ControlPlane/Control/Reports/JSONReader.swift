import Base

/// Decodes one value of a ``JSONIndex``.
///
/// Foundation's decoder builds a dictionary for each object, and takes longer for thousands of backends than the rest
/// of a command.
struct JSONReader: Decoder {
    fileprivate final class Document {
        let index: JSONIndex
        let includesTrafficStats: Bool

        init(_ index: JSONIndex, includesTrafficStats: Bool) {
            (self.index, self.includesTrafficStats) = (index, includesTrafficStats)
        }
    }

    fileprivate let document: Document
    /// The index of the value's token.
    fileprivate var position: Int = 0

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }
    /// Whether pools and backends have traffic rates instead of counters.
    var includesTrafficStats: Bool { document.includesTrafficStats }

    /// Creates the reader of a whole document, or throws `DecodingError`.
    init(_ bytes: [UInt8], includesTrafficStats: Bool) throws {
        guard let index = TextFile(bytes).flatMap({ JSONIndex($0.bytes) }) else { throw Self.error("invalid JSON") }
        document = Document(index, includesTrafficStats: includesTrafficStats)
    }

    static func error(_ text: String) -> DecodingError { .dataCorrupted(.init(codingPath: [], debugDescription: text)) }

    func container<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(JSONKeyedReader(object: try JSONObjectReader(self)))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard firstByte == UInt8(ascii: "[") else { throw Self.error("expected an array") }
        return JSONArrayReader(element: reader(at: position + 1), end: Int(token.next))
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    fileprivate var token: JSONIndex.Token { document.index.tokens[position] }
    fileprivate var firstByte: UInt8 { document.index.bytes[Int(token.start)] }

    fileprivate func reader(at position: Int) -> JSONReader {
        var reader: JSONReader = self
        reader.position = position
        return reader
    }

    /// The value as it is written, without `margin` bytes at each end.
    private func text(margin: Int = 0) -> String {
        let range: Range<Int> = (Int(token.start) + margin)..<(Int(token.end) - margin)
        return document.index.bytes.withUnsafeBufferPointer {
            String(decoding: UnsafeBufferPointer(rebasing: $0[range]), as: UTF8.self)
        }
    }

    private func parse<Value>(_ convert: (JSONValue) -> Value?) throws -> Value {
        let bytes: [UInt8] = Array(document.index.bytes[Int(token.start)..<Int(token.end)])
        guard let value = JSONValue(parsing: bytes).flatMap(convert) else { throw Self.error("unexpected value") }
        return value
    }

    private func integer<Number: FixedWidthInteger>() throws -> Number {
        let digits: String = text()
        // Only a number in its shortest form is sure to be valid JSON.
        if let number = Number(digits), number.description == digits { return number }
        return try parse { $0.integer.flatMap { Number(exactly: $0) } }
    }
}

extension JSONReader: SingleValueDecodingContainer {
    func decodeNil() -> Bool { firstByte == UInt8(ascii: "n") && text() == "null" }

    func decode(_ type: Bool.Type) throws -> Bool {
        guard let value = Bool(text()) else { throw Self.error("expected true or false") }
        return value
    }

    func decode(_ type: String.Type) throws -> String {
        token.isPlain && firstByte == UInt8(ascii: "\"") ? text(margin: 1) : try parse(\.string)
    }

    func decode(_ type: Double.Type) throws -> Double { try parse(\.number) }
    func decode(_ type: Float.Type) throws -> Float { Float(try parse(\.number)) }
    func decode(_ type: Int.Type) throws -> Int { try integer() }
    func decode(_ type: Int8.Type) throws -> Int8 { try integer() }
    func decode(_ type: Int16.Type) throws -> Int16 { try integer() }
    func decode(_ type: Int32.Type) throws -> Int32 { try integer() }
    func decode(_ type: Int64.Type) throws -> Int64 { try integer() }
    func decode(_ type: UInt.Type) throws -> UInt { try integer() }
    func decode(_ type: UInt8.Type) throws -> UInt8 { try integer() }
    func decode(_ type: UInt16.Type) throws -> UInt16 { try integer() }
    func decode(_ type: UInt32.Type) throws -> UInt32 { try integer() }
    func decode(_ type: UInt64.Type) throws -> UInt64 { try integer() }
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try Value(from: self) }
}

/// Finds the values of a JSON object; the first of duplicate keys counts.
struct JSONObjectReader {
    private let object: JSONReader
    /// The positions of the values, unless the object is plain and so can be searched in place.
    private var positions: [String: Int]?

    init(_ object: JSONReader) throws {
        guard object.firstByte == UInt8(ascii: "{") else { throw JSONReader.error("expected an object") }
        self.object = object
        if !object.token.isPlain { positions = Dictionary(try members()) { first, _ in first } }
    }

    fileprivate func members() throws -> [(key: String, position: Int)] {
        var members: [(key: String, position: Int)] = []
        var key: Int = object.position + 1
        while key < object.token.next {
            members.append((try object.reader(at: key).decode(String.self), key + 1))
            key = Int(object.reader(at: key + 1).token.next)
        }
        return members
    }

    subscript(key: String) -> JSONReader? {
        if let positions { return positions[key].map(object.reader) }
        var key: String = key
        return key.withUTF8(search).map(object.reader)
    }

    func requiredValue(_ key: String) throws -> JSONReader {
        guard let value = self[key] else { throw JSONReader.error("missing key \(key)") }
        return value
    }

    private func search(_ name: UnsafeBufferPointer<UInt8>) -> Int? {
        let index: JSONIndex = object.document.index
        let end: Int = Int(index.tokens[object.position].next)
        var key: Int = object.position + 1
        while key < end {
            let start: Int = Int(index.tokens[key].start) + 1
            if Int(index.tokens[key].end) - 1 - start == name.count,
                name.indices.allSatisfy({ name[$0] == index.bytes[start + $0] })
            {
                return key + 1
            }
            key = Int(index.tokens[key + 1].next)
        }
        return nil
    }
}

private struct JSONKeyedReader<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let object: JSONObjectReader
    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { ((try? object.members()) ?? []).compactMap { Key(stringValue: $0.key) } }

    private func value(_ key: Key) throws -> JSONReader { try object.requiredValue(key.stringValue) }

    func contains(_ key: Key) -> Bool { object[key.stringValue] != nil }
    func decodeNil(forKey key: Key) throws -> Bool { try value(key).decodeNil() }
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value { try Value(from: value(key)) }

    func nestedContainer<Inner>(keyedBy type: Inner.Type, forKey key: Key) throws -> KeyedDecodingContainer<Inner> {
        try value(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try value(key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { try object.requiredValue("super") }
    func superDecoder(forKey key: Key) throws -> any Decoder { try value(key) }
}

private struct JSONArrayReader: UnkeyedDecodingContainer {
    /// The next element, unless its position is ``end``.
    var element: JSONReader
    let end: Int
    var currentIndex: Int = 0
    var codingPath: [any CodingKey] { [] }
    var count: Int? { nil }
    var isAtEnd: Bool { element.position == end }

    private mutating func takeElement() throws -> JSONReader {
        guard !isAtEnd else { throw JSONReader.error("the array is too short") }
        currentIndex += 1
        return exchange(&element, with: element.reader(at: Int(element.token.next)))
    }

    mutating func decodeNil() throws -> Bool {
        guard !isAtEnd, element.decodeNil() else { return false }
        _ = try takeElement()
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try Value(from: takeElement()) }

    mutating func nestedContainer<Inner>(keyedBy type: Inner.Type) throws -> KeyedDecodingContainer<Inner> {
        try takeElement().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try takeElement().unkeyedContainer()
    }

    mutating func superDecoder() throws -> any Decoder { try takeElement() }
}
