/// A query that the test DNS server received.
struct ReceivedDNSQuery: Sendable, Hashable {
    /// The lowercase name, without a trailing dot.
    var name: String
    /// The record type, such as 1 for A.
    var type: Int
    var isOverTCP: Bool
    /// The EDNS UDP payload size (RFC 6891), or 512 without EDNS.
    var maxLength = 512
}

/// A response for the test DNS server to send.
enum ScriptedDNSResponse: Sendable {
    /// Records for the answer and additional sections.
    case records([TestRecord], added: [TestRecord] = [])
    /// No records; `code` is the response code, such as 3 for a name that does not exist, and `lifetime` how long the zone lets
    /// this be cached.
    case nothing(code: Int = 0, lifetime: UInt32? = nil)
    /// A truncated response with the records that fit.
    case truncated([TestRecord] = [])
    /// No answer.
    case silence
}

/// A record as it is sent.
struct TestRecord: Sendable {
    var name: String
    var type: Int
    var lifetime: UInt32
    var data: [UInt8]

    static func a(_ name: String, _ address: [UInt8], _ lifetime: UInt32 = 60) -> Self {
        Self(name: name, type: address.count == 4 ? 1 : 28, lifetime: lifetime, data: address)
    }

    static func alias(_ name: String, _ target: String, _ lifetime: UInt32 = 60) -> Self {
        Self(name: name, type: 5, lifetime: lifetime, data: DNSMessage.name(target))
    }

    /// An SRV record whose target may have any bytes.
    static func service(_ name: String, _ numbers: [UInt16], _ target: [UInt8], _ lifetime: UInt32 = 60) -> Self {
        Self(name: name, type: 33, lifetime: lifetime, data: numbers.flatMap(DNSMessage.bytes) + target)
    }
}

/// Encodes and decodes DNS messages (RFC 1035 section 4) for the test server.
enum DNSMessage {
    static func bytes(_ number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { Array($0) }
    }

    static func name(_ text: String) -> [UInt8] {
        text.split(separator: ".").flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) } + [0]
    }

    /// The question of a query, and the index of its end; nil for anything else.
    static func question(of query: [UInt8], isOverTCP: Bool) -> (question: ReceivedDNSQuery, end: Int)? {
        var labels: [String] = []
        var index = 12
        while index < query.count, query[index] != 0 {
            let end = index + 1 + Int(query[index])
            guard end < query.count else { return nil }
            labels.append(String(decoding: query[(index + 1)..<end], as: UTF8.self))
            index = end
        }
        guard index + 5 <= query.count else { return nil }
        let type = Int(query[index + 1]) << 8 | Int(query[index + 2])
        let name = labels.joined(separator: ".").lowercased()
        // An additional record of the type OPT follows the question: a root name, the type 41 and the length.
        let rest = query[(index + 5)...]
        let hasLength = rest.count >= 5 && Array(rest.prefix(3)) == [0, 0, 41]
        let maxLength = hasLength ? Int(rest[index + 8]) << 8 | Int(rest[index + 9]) : 512
        return (ReceivedDNSQuery(name: name, type: type, isOverTCP: isOverTCP, maxLength: maxLength), index + 5)
    }

    /// The answer to a query whose question ends at `end`; nil for no answer.
    static func answer(_ response: ScriptedDNSResponse, to query: [UInt8], end: Int) -> [UInt8]? {
        var answers: [TestRecord] = []
        var authorities: [TestRecord] = []
        var added: [TestRecord] = []
        var flags: UInt16 = 0x8580
        switch response {
        case .records(let records, let others): (answers, added) = (records, others)
        case .nothing(let code, let lifetime):
            flags |= UInt16(code)
            if let lifetime {
                let numbers = [1, 2, 3, 4, lifetime].flatMap(bytes)
                authorities = [TestRecord(name: "test", type: 6, lifetime: 900, data: name("a") + name("b") + numbers)]
            }
        case .truncated(let records):
            answers = records
            flags |= 0x0200
        case .silence: return nil
        }
        let sections = [answers, authorities, added]
        let head = query[..<2] + bytes(flags) + bytes(UInt16(1)) + sections.flatMap { bytes(UInt16($0.count)) }
        return head + query[12..<end] + sections.joined().flatMap(encoded)
    }

    private static func encoded(_ record: TestRecord) -> [UInt8] {
        name(record.name) + bytes(UInt16(record.type)) + bytes(UInt16(1)) + bytes(record.lifetime)
            + bytes(UInt16(record.data.count)) + record.data
    }
}
