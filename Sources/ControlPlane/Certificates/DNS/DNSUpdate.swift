import Base
import Cryptography

/// A dynamic DNS update (RFC 2136) that adds or removes a TXT record, signed with TSIG (RFC 8945).
struct DNSUpdate: Sendable {
    /// A TSIG key for HMAC-SHA256.
    struct Key: Sendable {
        var name: String
        /// The TSIG shared secret, which must never be logged.
        var secret: SymmetricKey

        /// Parses a base64 TSIG key as printed by `tsig-keygen`, or returns nil if it is invalid.
        init?(name: String, text: [UInt8]) {
            guard let bytes = Base64.decodeKey(inFile: text) else { return nil }
            self.name = name
            self.secret = SymmetricKey(data: bytes)
        }
    }

    /// A server's response to an update.
    enum Response: Sendable, Equatable {
        case done
        /// The name server is not authoritative for this zone; the record may belong to another candidate zone.
        case wrongZone
        /// The server does not accept the signature, with this error (RFC 8945, 5.2).
        case badSignature(Int)
        /// The server refused the update, with this response code.
        case refused(Int)
    }

    private static let tsigAlgorithm = "hmac-sha256"
    /// Seconds by which the server's clock may differ from this node's.
    private static let tsigFudgeSeconds = 300
    /// The TXT record's TTL in seconds.
    ///
    /// It is short because `example.com` and `*.example.com` use the same record name, so a cached value could fail the
    /// next validation.
    private static let ttlSeconds = 1

    var recordName: String
    /// The TXT value, up to 255 bytes.
    var txtValue: String
    var isRemoval: Bool

    /// The DNS zones that may contain the record, longest first and without top-level domains.
    ///
    /// The first is the record name itself, since it may be delegated as a separate zone.
    var candidateZones: [String] {
        let labels = recordName.split(separator: ".")
        return labels.indices.filter { labels.count - $0 >= 2 }.map { labels[$0...].joined(separator: ".") }
    }

    /// Builds the signed update message for a zone.
    ///
    /// - Parameters:
    ///   - zone: One of ``candidateZones``.
    ///   - key: The TSIG key.
    ///   - id: The message ID, which the response echoes.
    ///   - now: Unix seconds.
    /// - Returns: The message without its TCP length prefix.
    func signedMessage(zone: String, key: Key, id: UInt16, now: Int) -> [UInt8] {
        // An update (opcode 5) with one zone and one record.
        var message = Self.bigEndianBytes(Int(id), byteCount: 2) + Self.bigEndianBytes(0x2800, byteCount: 2)
        for count in [1, 0, 1, 0] { message += Self.bigEndianBytes(count, byteCount: 2) }
        message +=
            Self.wireFormatName(zone) + Self.bigEndianBytes(6, byteCount: 2) + Self.bigEndianBytes(1, byteCount: 2)
        // Compress the record's name by ending it with a pointer to the zone name at offset 12.
        let labels = recordName.split(separator: ".").dropLast(zone.split(separator: ".").count)
        message += Self.wireFormatName(labels.joined(separator: ".")).dropLast() + [0xC0, 12]
        let content = Array(txtValue.utf8.prefix(255))
        message +=
            Self.bigEndianBytes(16, byteCount: 2) + Self.bigEndianBytes(isRemoval ? 254 : 1, byteCount: 2)
            + Self.bigEndianBytes(isRemoval ? 0 : Self.ttlSeconds, byteCount: 4)
        message += Self.bigEndianBytes(content.count + 1, byteCount: 2) + [UInt8(content.count)] + content
        return sign(message, key, id: id, now: now)
    }

    private func sign(_ message: [UInt8], _ key: Key, id: UInt16, now: Int) -> [UInt8] {
        let (owner, algorithm) = (Self.wireFormatName(key.name), Self.wireFormatName(Self.tsigAlgorithm))
        let time = Self.bigEndianBytes(now, byteCount: 6) + Self.bigEndianBytes(Self.tsigFudgeSeconds, byteCount: 2)
        let nothing: [UInt8] = [0, 0, 0, 0]
        let signed = message + owner + Self.bigEndianBytes(255, byteCount: 2) + nothing + algorithm + time + nothing
        let code = HMACSHA256(key: key.secret).authenticationCode(of: signed)
        let content =
            algorithm + time + Self.bigEndianBytes(code.count, byteCount: 2) + code
            + Self.bigEndianBytes(Int(id), byteCount: 2) + nothing
        var whole = message
        // The DNS header counts the TSIG signature as one more additional record.
        whole[11] = 1
        return whole + owner + Self.bigEndianBytes(250, byteCount: 2) + Self.bigEndianBytes(255, byteCount: 2) + nothing
            + Self.bigEndianBytes(content.count, byteCount: 2)
            + content
    }

    /// Parses a DNS update response, or returns nil if its message ID does not match.
    static func parseResponse(_ bytes: [UInt8], id: UInt16) -> Response? {
        guard bytes.count >= 12, Array(bytes[..<2]) == bigEndianBytes(Int(id), byteCount: 2), bytes[2] & 0x80 != 0
        else {
            return nil
        }
        switch Int(bytes[3] & 15) {
        case 0: return .done
        case 9 where tsigErrorCode(bytes) != 0: return .badSignature(tsigErrorCode(bytes))
        // The server is not authoritative for the zone, or the name is not in it.
        case 9, 10: return .wrongZone
        case let code: return .refused(code)
        }
    }

    /// Returns a response's TSIG error code, or 0 if there is none or the response is unsigned.
    private static func tsigErrorCode(_ bytes: [UInt8]) -> Int {
        func value(_ index: Int) -> Int {
            index + 1 < bytes.count ? Int(bytes[index]) << 8 | Int(bytes[index + 1]) : 0
        }
        /// Returns the offset just past a DNS name, which ends with an empty label or a compression pointer.
        func end(ofName start: Int) -> Int {
            var index = start
            while index < bytes.count, bytes[index] != 0, bytes[index] < 0xC0 { index += Int(bytes[index]) + 1 }
            return index + (index < bytes.count && bytes[index] != 0 ? 2 : 1)
        }
        var index = 12
        for _ in 0..<value(4) where index < bytes.count { index = end(ofName: index) + 4 }
        for _ in 0..<value(6) + value(8) + value(10) where index < bytes.count {
            let record = end(ofName: index)
            if value(record) == 250 {
                // Skip the algorithm, time, fudge, length-prefixed MAC and original ID.
                let code = end(ofName: record + 10) + 8
                return value(code + 2 + value(code) + 2)
            }
            index = record + 10 + value(record + 8)
        }
        return 0
    }

    private static func bigEndianBytes(_ value: Int, byteCount: Int) -> [UInt8] {
        (0..<byteCount).reversed().map { UInt8(truncatingIfNeeded: value >> ($0 * 8)) }
    }

    /// A name in wire format.
    private static func wireFormatName(_ name: String) -> [UInt8] {
        name.lowercased().split(separator: ".").flatMap { [UInt8(truncatingIfNeeded: $0.utf8.count)] + Array($0.utf8) }
            + [0]
    }
}
