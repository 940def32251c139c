package import HTTPWire

/// Selects a listener's certificate for a client: the first that matches the SNI name and has a supported key type.
package final class CertificateSelector: Sendable {
    private let names: [[String]]
    private let kinds: [CertificateKeyTypes]
    private let all: ServerNameIndex
    /// A name index per key type; empty if all certificates have the same type.
    private let byKind: [(kind: CertificateKeyTypes, names: ServerNameIndex)]
    /// The key types that the listener's TLS 1.2 cipher suites allow.
    private let kindsOfTLS12: CertificateKeyTypes

    /// Creates a selector for two or more certificates.
    ///
    /// `ciphers` are the listener's TLS 1.2 suites.
    convenience init(_ identities: [TLSIdentity], ciphers: [String]) {
        self.init(identities.map { ($0.names, $0.keyKind) }, ciphers: ciphers)
    }

    /// Creates a selector from the certificates' names and key types.
    init(_ certificates: [(names: [String], kind: CertificateKeyTypes)], ciphers: [String]) {
        let (names, kinds) = (certificates.map(\.names), certificates.map(\.kind))
        self.names = names
        self.kinds = kinds
        self.all = ServerNameIndex(names)
        let present = Set(kinds)
        self.byKind =
            present.count < 2
            ? [] : present.map { kind in (kind, ServerNameIndex(zip(names, kinds).map { $1 == kind ? $0 : [] })) }
        self.kindsOfTLS12 = ciphers.reduce(into: CertificateKeyTypes()) { kinds, suite in
            kinds.formUnion(suite.contains("ECDSA") ? [.ecdsa, .ed25519] : .rsa)
        }
    }

    /// The indices of certificates that may be chosen for their key type over an earlier one with the same name.
    var alternatives: [Int] {
        guard !self.byKind.isEmpty else { return [] }
        return self.names.indices.filter { place in
            place > 0 && self.names[place].contains { self.all.index(for: $0) != place }
        }
    }

    /// Returns the index of the first certificate for an SNI name, ignoring key types.
    package func place(forName name: String?) -> Int { self.all.place(for: name) }

    /// The index of the certificate for a client with this ClientHello.
    package func place(for hello: ClientHello) -> Int {
        let first = self.place(forName: hello.serverName)
        let known = hello.speaksTLS13 ? hello.keyKinds : hello.keyKinds.intersection(self.kindsOfTLS12)
        guard !self.byKind.isEmpty, !known.contains(self.kinds[first]) else { return first }
        // Without an SNI match, use the first certificate or one for the same host with a supported key type.
        let names = [hello.serverName, self.names[0].first].compactMap(\.self)
        guard let name = names.first(where: { self.all.index(for: $0) != nil }) else { return first }
        return self.byKind.filter { known.contains($0.kind) }.compactMap { $0.names.index(for: name) }.min() ?? first
    }

    /// Whether `host` is covered by another certificate but not by the one at `index`.
    package func isElsewhere(_ host: String, than place: Int) -> Bool {
        guard let first = self.all.index(for: host), first != place else { return false }
        return ServerNameIndex([self.names[place]]).index(for: host) == nil
    }
}

/// The certificate that was selected for a connection by SNI.
package struct PresentedCertificate {
    let choice: CertificateSelector
    /// The index in the listener's certificates.
    let place: Int
    /// The last host checked, cached because most connections request only one.
    private var lastHost: [UInt8] = []
    private var isLastElsewhere = false

    package init(_ choice: CertificateSelector, place: Int) {
        self.choice = choice
        self.place = place
    }

    /// Whether `host` is covered by another of the listener's certificates but not by this one.
    package mutating func isElsewhere(_ host: UnsafeRawBufferPointer) -> Bool {
        if !host.elementsEqual(self.lastHost) {
            self.lastHost = Array(host)
            self.isLastElsewhere = self.choice.isElsewhere(String(decoding: host, as: UTF8.self), than: self.place)
        }
        return self.isLastElsewhere
    }
}
