/// A set of certificate key types.
///
/// A TLS client may support only some of them.
package struct CertificateKeyTypes: OptionSet, Sendable, Hashable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// RSA, with keys of any length.
    package static let rsa = Self(rawValue: 1)
    /// ECDSA with the curve P-256.
    package static let p256 = Self(rawValue: 2)
    /// ECDSA with the curve P-384.
    package static let p384 = Self(rawValue: 4)
    /// ECDSA with the curve P-521.
    package static let p521 = Self(rawValue: 8)
    package static let ed25519 = Self(rawValue: 16)
    /// ECDSA with any curve.
    package static let ecdsa: Self = [.p256, .p384, .p521]
    package static let all: Self = [.rsa, .ecdsa, .ed25519]

    /// Determines the type of a public key; empty if unknown.
    ///
    /// `spki` is a DER SubjectPublicKeyInfo (RFC 5280 section 4.1.2.7), which starts with the algorithm.
    package init(publicKey spki: [UInt8]) {
        let identifiers: [(Self, [UInt8])] = [
            (.rsa, [0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x01]),
            (.p256, [0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x03, 0x01, 0x07]), (.p384, [0x2B, 0x81, 0x04, 0x00, 0x22]),
            (.p521, [0x2B, 0x81, 0x04, 0x00, 0x23]), (.ed25519, [0x2B, 0x65, 0x70]),
        ]
        let start = spki.prefix(27)
        self =
            identifiers.first { _, identifier in
                start.indices.contains { start[$0...].starts(with: identifier) }
            }?.0 ?? []
    }

    /// Derives the key types that a client supports from its ClientHello.
    ///
    /// - Parameters:
    ///   - algorithms: The `signature_algorithms` extension (RFC 8446 section 4.2.3), if present.
    ///   - suites: The cipher suites, which in TLS 1.2 also imply a key type.
    ///   - supportsTLS13: Whether the client offers TLS 1.3.
    init(algorithms: TLSMessageReader?, suites: TLSMessageReader, supportsTLS13: Bool) {
        var kinds: Self = algorithms == nil ? .all : []
        for algorithm in algorithms?.uint16Values ?? [] {
            kinds.formUnion(Self.keyTypes(forSignatureAlgorithm: algorithm, supportsTLS13: supportsTLS13))
        }
        if !supportsTLS13 {
            var named: Self = []
            for suite in suites.uint16Values { named.formUnion(Self.keyTypes(forCipherSuite: suite)) }
            kinds.formIntersection(named)
        }
        // If the client supports no known key type, allow all. It then gets the default certificate, and the handshake
        // fails with a TLS alert.
        self = kinds.isEmpty ? .all : kinds
    }

    private static func keyTypes(forSignatureAlgorithm algorithm: Int, supportsTLS13: Bool) -> Self {
        switch algorithm {
        case 0x0804, 0x0805, 0x0806: .rsa
        case 0x0201, 0x0401, 0x0501, 0x0601: supportsTLS13 ? [] : .rsa
        case 0x0403: supportsTLS13 ? .p256 : .ecdsa
        case 0x0503: supportsTLS13 ? .p384 : .ecdsa
        case 0x0603: supportsTLS13 ? .p521 : .ecdsa
        case 0x0203: supportsTLS13 ? [] : .ecdsa
        case 0x0807: .ed25519
        default: []
        }
    }

    /// Returns the certificate key types that a cipher suite from ``TLSCiphers`` can use; empty for other suites.
    private static func keyTypes(forCipherSuite suite: Int) -> Self {
        switch suite {
        case 0xC009, 0xC00A, 0xC02B, 0xC02C, 0xCCA9: [.ecdsa, .ed25519]
        case 0xC013, 0xC014, 0xC02F, 0xC030, 0xCCA8, 0x002F, 0x0035, 0x009C, 0x009D: .rsa
        default: []
        }
    }
}

extension TLSMessageReader {
    /// The remaining bytes as 16-bit integers, ignoring an odd trailing byte.
    fileprivate var uint16Values: [Int] {
        var rest = self
        var uint16Values: [Int] = []
        while let number = rest.readInteger(bytes: 2) { uint16Values.append(number) }
        return uint16Values
    }
}
