import ApusConfiguration
import Base
import CAres
import Glibc

/// The records of a DNS response that service discovery uses.
struct DNSRecords: Sendable, Equatable {
    var addresses: [ScopedIPAddress] = []
    /// The SRV records of the name, in the answer's order.
    var srvRecords: [SRVRecord] = []
    /// The first CNAME target.
    var cnameTarget: String?
    /// The total number of records in the DNS answer, including those that Apus ignores.
    var answerRecordCount = 0
    /// Whether the answer did not fit into a datagram, so that records are missing.
    var isTruncated = false
    /// The lowest TTL of the records, or the negative TTL if the response has none.
    var ttl = Duration.zero

    init() {}

    /// Parses a DNS message; nil when it is invalid.
    init?(_ message: UnsafeBufferPointer<UInt8>) {
        var parser = ns_msg()
        guard let start = message.baseAddress, ns_initparse(start, CInt(message.count), &parser) == 0 else {
            return nil
        }
        var lifetimes: [UInt32] = []
        var isWhole = true
        let isRead = Self.parseSection(&parser, ns_s_an, recordCount: parser._counts.1) { record in
            lifetimes.append(record.ttl)
            if let address = Self.address(record) { addresses.append(address) }
            if record.type == DNSRecordType.alias.rawValue, cnameTarget == nil {
                cnameTarget = Self.targetName(record, atOffset: 0, in: message)
            }
            guard record.type == DNSRecordType.service.rawValue else { return }
            if let target = Self.targetName(record, atOffset: 6, in: message) {
                if let service = Self.srvRecord(record, target: target) { srvRecords.append(service) }
            } else {
                isWhole = false
            }
        }
        guard isRead, isWhole else { return nil }
        answerRecordCount = Int(parser._counts.1)
        isTruncated = Self.isTruncated(message)
        if answerRecordCount == 0 {
            // The negative TTL comes from the zone's SOA record (RFC 2308 section 5).
            _ = Self.parseSection(&parser, ns_s_ns, recordCount: parser._counts.2) { record in
                if let lifetime = Self.negativeTTL(record) { lifetimes.append(lifetime) }
            }
        } else if !srvRecords.isEmpty {
            var known: [String: [ScopedIPAddress]] = [:]
            // The additional section is optional: targets whose addresses are missing there are looked up separately.
            _ = Self.parseSection(&parser, ns_s_ar, recordCount: parser._counts.3) { record in
                guard let address = Self.address(record) else { return }
                lifetimes.append(record.ttl)
                known[Self.ownerName(record).lowercased(), default: []].append(address)
            }
            for index in srvRecords.indices { srvRecords[index].addresses = known[srvRecords[index].target] ?? [] }
        }
        ttl = lifetimes.map(Self.ttlDuration).min() ?? .zero
    }

    /// Whether the TC bit is set in the message header (RFC 1035 section 4.1.1).
    static func isTruncated(_ message: UnsafeBufferPointer<UInt8>) -> Bool { message.count > 2 && message[2] & 2 != 0 }

    /// Parses each record in a section of a DNS message.
    ///
    /// Returns false if one is malformed.
    private static func parseSection(
        _ parser: inout ns_msg,
        _ section: ns_sect,
        recordCount: UInt16,
        _ onRecord: (ns_rr) -> Void
    ) -> Bool {
        var record = ns_rr()
        for index in 0..<CInt(recordCount) {
            guard ns_parserr(&parser, section, index, &record) == 0 else { return false }
            if record.rr_class == UInt16(ns_c_in.rawValue) { onRecord(record) }
        }
        return true
    }

    /// Converts a TTL to a duration.
    ///
    /// A TTL with the highest bit set counts as zero (RFC 2181 section 8).
    private static func ttlDuration(_ ttlSeconds: UInt32) -> Duration {
        .seconds(ttlSeconds > UInt32(Int32.max) ? 0 : Int64(ttlSeconds))
    }

    private static func recordData(_ record: ns_rr) -> UnsafeBufferPointer<UInt8> {
        UnsafeBufferPointer(start: record.rdata, count: Int(record.rdlength))
    }

    private static func ownerName(_ record: ns_rr) -> String {
        withUnsafeBytes(of: record.name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    }

    private static func address(_ record: ns_rr) -> ScopedIPAddress? {
        switch (record.type, record.rdlength) {
        case (DNSRecordType.ipv4.rawValue, 4), (DNSRecordType.ipv6.rawValue, 16):
            ScopedIPAddress(bytes: Array(recordData(record)))
        default: nil
        }
    }

    /// The unvalidated target name of an SRV or CNAME record, or nil if its encoding is malformed.
    private static func targetName(_ record: ns_rr, atOffset start: Int, in message: UnsafeBufferPointer<UInt8>)
        -> String?
    {
        let data = recordData(record)
        guard data.count > start, let first = message.baseAddress, let name = data.baseAddress else { return nil }
        var text = [CChar](repeating: 0, count: Int(NS_MAXDNAME))
        guard ns_name_uncompress(first, first + message.count, name + start, &text, text.count) > 0 else { return nil }
        return String(nulTerminated: text).lowercased()
    }

    /// Parses an SRV record: priority, weight and port precede the target (RFC 2782).
    private static func srvRecord(_ record: ns_rr, target: String) -> SRVRecord? {
        let data = recordData(record)
        let numbers = [0, 2, 4].map { Int(data[$0]) << 8 | Int(data[$0 + 1]) }
        // The target "." means that the service does not exist. Other targets must be valid domain names, since the text may come
        // from anybody and is written to logs and terminals.
        guard numbers[2] != 0, NameSyntax.isDomain(target) else { return nil }
        return SRVRecord(target: target, port: numbers[2], priority: numbers[0], weight: numbers[1])
    }

    private static func negativeTTL(_ record: ns_rr) -> UInt32? {
        let data = recordData(record)
        guard record.type == UInt16(ns_t_soa.rawValue), data.count > 20 else { return nil }
        return min(record.ttl, data.suffix(4).reduce(0) { $0 << 8 | UInt32($1) })
    }
}

enum DNSRecordType: UInt16, Sendable {
    case ipv4 = 1
    case alias = 5
    case ipv6 = 28
    case service = 33
}
