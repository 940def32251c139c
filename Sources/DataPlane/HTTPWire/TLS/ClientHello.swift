/// The parts of the plaintext TLS ClientHello that are used for routing (RFC 8446 section 4.1.2).
package struct ClientHello: Equatable, Sendable {
    /// The lowercase SNI name (RFC 6066 section 3), if any.
    ///
    /// With Encrypted ClientHello this is the public name, which many servers share.
    package var serverName: String?
    /// The offered ALPN protocols, in the client's order (RFC 7301).
    package var alpnProtocols: [String]
    /// The key types for which the client supports a signature algorithm.
    package var supportedKeyTypes = CertificateKeyTypes.all
    /// Whether the client offers TLS 1.3.
    package var supportsTLS13 = false

    package init(serverName: String?, alpnProtocols: [String] = []) {
        self.serverName = serverName
        self.alpnProtocols = alpnProtocols
    }

    private enum Extension {
        static let serverName = 0
        static let signatureAlgorithms = 13
        static let alpn = 16
        static let supportedVersions = 43
    }

    /// Parses a ClientHello without its handshake header; nil if malformed.
    ///
    /// Duplicate extensions are rejected (RFC 8446 section 4.2), because the server might read a different copy.
    init?(body: UnsafeRawBufferPointer) {
        var cursor = TLSMessageReader(body)
        guard cursor.skip(34), cursor.readVector(lengthBytes: 1) != nil, let suites = cursor.readVector(lengthBytes: 2),
            cursor.readVector(lengthBytes: 1) != nil
        else { return nil }
        self.init(serverName: nil)
        // Before TLS 1.2 there may be no extensions at all.
        if cursor.isEmpty { return }
        guard var extensions = cursor.readVector(lengthBytes: 2), cursor.isEmpty else { return nil }
        var seen: (name: Bool, protocols: Bool) = (false, false)
        var algorithms: TLSMessageReader?
        while !extensions.isEmpty {
            guard let kind = extensions.readInteger(bytes: 2), let data = extensions.readVector(lengthBytes: 2) else {
                return nil
            }
            switch kind {
            case Extension.serverName:
                guard !seen.name, let name = Self.parseServerName(data) else { return nil }
                seen.name = true
                serverName = name
            case Extension.alpn:
                guard !seen.protocols, let names = Self.alpnProtocols(data) else { return nil }
                seen.protocols = true
                alpnProtocols = names
            case Extension.signatureAlgorithms:
                var list = data
                algorithms = list.readVector(lengthBytes: 2)
            case Extension.supportedVersions:
                var list = data
                let versions = list.readVector(lengthBytes: 1)?.bytes ?? UnsafeRawBufferPointer(start: nil, count: 0)
                supportsTLS13 = stride(from: 0, to: versions.count - 1, by: 2)
                    .contains { versions[$0] == 3 && versions[$0 + 1] == 4 }
            default:
                break
            }
        }
        supportedKeyTypes = CertificateKeyTypes(algorithms: algorithms, suites: suites, supportsTLS13: supportsTLS13)
    }

    /// Parses the SNI extension, which must hold exactly one name; nil if malformed.
    private static func parseServerName(_ data: TLSMessageReader) -> String? {
        var data = data
        guard var list = data.readVector(lengthBytes: 2), data.isEmpty, list.readInteger(bytes: 1) == 0,
            let name = list.readVector(lengthBytes: 2)?.bytes, list.isEmpty, !name.isEmpty, name.count <= 255,
            name.allSatisfy({ (0x21...0x7E).contains($0) })
        else { return nil }
        // Strip the trailing dot of a fully qualified name.
        let end = name.count > 1 && name[name.count - 1] == Octet.dot ? name.count - 1 : name.count
        return String(decoding: name[..<end].map(ASCII.lowercased), as: UTF8.self)
    }

    private static func alpnProtocols(_ data: TLSMessageReader) -> [String]? {
        var data = data
        guard var list = data.readVector(lengthBytes: 2), data.isEmpty, !list.isEmpty else { return nil }
        var names: [String] = []
        while !list.isEmpty {
            guard let name = list.readVector(lengthBytes: 1)?.bytes, !name.isEmpty else { return nil }
            names.append(String(decoding: name, as: UTF8.self))
        }
        return names
    }
}
