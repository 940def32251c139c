import TestSupport
import Testing

@testable import Cryptography

/// A CA that encodes arbitrary certificates and CRLs, including forms that current tools do not produce.
struct SyntheticCA {
    private static let algorithm = sequence([0x06, 0x08, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x04, 0x03, 0x02])
    private static let start = time("20260101")

    let name: [UInt8]
    let key: P256SigningKey
    /// The key identifier; empty to omit it.
    private let keyID: [UInt8]

    init(_ name: String, keyID: [UInt8] = []) throws {
        self.name = Self.name(name)
        self.keyID = keyID
        self.key = try #require(P256SigningKey.generate())
    }

    /// The CA's self-signed certificate.
    func certificate() throws -> [UInt8] {
        try self.issue(1, to: self.name, self.key, Self.extensions(of: self))
    }

    /// Issues a certificate to another CA.
    func certify(_ serial: UInt8, _ other: SyntheticCA) throws -> [UInt8] {
        try self.issue(serial, to: other.name, other.key, Self.extensions(of: other))
    }

    /// A client's certificate.
    func client(_ serial: UInt8, _ extensions: [[UInt8]] = []) throws -> [UInt8] {
        let issuer = Self.makeExtension(35, Self.sequence(DERWriter.value(0x80, self.keyID)))
        let known = self.keyID.isEmpty ? extensions : extensions + [issuer]
        return try self.issue(serial, to: Self.name("client"), self.key, known)
    }

    private func issue(_ serial: UInt8, to subject: [UInt8], _ key: P256SigningKey, _ extensions: [[UInt8]]) throws
        -> [UInt8]
    {
        let curve: [UInt8] = [
            0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01, 0x06, 0x08, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x03, 0x01,
            0x07,
        ]
        let publicKey = Self.sequence(curve) + DERWriter.value(3, [0, 4] + key.x + key.y)
        let fields: [[UInt8]] = [
            DERWriter.value(0xA0, [2, 1, 2]), [2, 1, serial], Self.algorithm, self.name,
            Self.sequence(Self.start + Self.time("20400101")), subject, Self.sequence(publicKey),
            extensions.isEmpty ? [] : DERWriter.value(0xA3, Self.sequence(Array(extensions.joined()))),
        ]
        return try self.signed(Array(fields.joined()))
    }

    /// A CRL with entries from ``entry(_:_:)``; `end` is the date of `nextUpdate`.
    func list(_ entries: [[UInt8]] = [], _ extensions: [[UInt8]] = [], end: String = "20300101") throws -> [UInt8] {
        let fields: [[UInt8]] = [
            [2, 1, 1], Self.algorithm, self.name, Self.start, Self.time(end),
            entries.isEmpty ? [] : Self.sequence(Array(entries.joined())),
            extensions.isEmpty ? [] : DERWriter.value(0xA0, Self.sequence(Array(extensions.joined()))),
        ]
        return try self.signed(Array(fields.joined()))
    }

    private func signed(_ fields: [UInt8]) throws -> [UInt8] {
        let content = Self.sequence(fields)
        let signature = try #require(GnuTLSPrivateKey(pem: self.key.pem)?.signature(of: content))
        return Self.sequence(content + Self.algorithm + DERWriter.value(3, [0] + signature))
    }

    static func sequence(_ content: [UInt8]) -> [UInt8] { DERWriter.value(0x30, content) }

    private static func time(_ day: String) -> [UInt8] { DERWriter.value(0x18, Array("\(day)000000Z".utf8)) }

    private static func name(_ text: String) -> [UInt8] {
        let attribute = sequence([6, 3, 0x55, 4, 3] + DERWriter.value(0x0C, Array(text.utf8)))
        return sequence(DERWriter.value(0x31, attribute))
    }
}

/// Building blocks of certificates and CRLs.
extension SyntheticCA {
    private static func extensions(of ca: SyntheticCA) -> [[UInt8]] {
        let name = makeExtension(14, DERWriter.value(4, ca.keyID))
        return [makeExtension(19, sequence([1, 1, 0xFF]), isCritical: true)] + (ca.keyID.isEmpty ? [] : [name])
    }

    /// A CRL entry for a serial number.
    static func entry(_ serial: UInt8, _ extensions: [UInt8]...) -> [UInt8] {
        sequence([2, 1, serial] + start + (extensions.isEmpty ? [] : sequence(Array(extensions.joined()))))
    }

    /// An extension whose identifier begins with 2.5.29.
    static func makeExtension(_ identifier: UInt8, _ value: [UInt8], isCritical: Bool = false) -> [UInt8] {
        sequence([6, 3, 0x55, 0x1D, identifier] + (isCritical ? [1, 1, 0xFF] : []) + DERWriter.value(4, value))
    }

    static func reason(_ reason: UInt8) -> [UInt8] { makeExtension(21, [10, 1, reason]) }

    static func number(_ number: UInt8) -> [UInt8] { makeExtension(20, [2, 1, number]) }

    /// A delta CRL indicator.
    static func changes(since number: UInt8) -> [UInt8] { makeExtension(27, [2, 1, number], isCritical: true) }

    /// An issuing distribution point extension.
    static func scope(_ fields: [UInt8]) -> [UInt8] { makeExtension(28, sequence(fields), isCritical: true) }

    /// A distribution point name, for certificates and CRLs.
    static func point(_ address: String) -> [UInt8] {
        DERWriter.value(0xA0, DERWriter.value(0xA0, DERWriter.value(0x86, Array(address.utf8))))
    }

    /// An unknown extension.
    static func unknown(isCritical: Bool) -> [UInt8] {
        sequence([6, 3, 0x88, 0x37, 1] + (isCritical ? [1, 1, 0xFF] : []) + [4, 2, 5, 0])
    }
}
