package import HTTPWire

/// Chooses which of a listener's certificates a client gets: the first for the name that it asks for whose key it can use.
package final class CertificateChoice: Sendable {
    private let names: [[String]]
    private let kinds: [KeyKinds]
    private let all: ServerNames
    /// The same for the certificates of each kind of key; empty where all are of one kind.
    private let byKind: [(kind: KeyKinds, names: ServerNames)]
    /// Kinds of keys that the listener's cipher suites of TLS 1.2 are for.
    private let kindsOfTLS12: KeyKinds

    /// A choice among certificates, two at least; `ciphers`: The listener's suites of TLS 1.2.
    convenience init(_ identities: [Identity], ciphers: [String]) {
        self.init(identities.map { ($0.names, $0.keyKind) }, ciphers: ciphers)
    }

    /// A choice among certificates by their names and kinds of keys.
    init(_ certificates: [(names: [String], kind: KeyKinds)], ciphers: [String]) {
        let (names, kinds) = (certificates.map(\.names), certificates.map(\.kind))
        self.names = names
        self.kinds = kinds
        self.all = ServerNames(names)
        let present = Set(kinds)
        self.byKind =
            present.count < 2
            ? [] : present.map { kind in (kind, ServerNames(zip(names, kinds).map { $1 == kind ? $0 : [] })) }
        self.kindsOfTLS12 = ciphers.reduce(into: KeyKinds()) { kinds, suite in
            kinds.formUnion(suite.contains("ECDSA") ? [.ecdsa, .ed25519] : .rsa)
        }
    }

    /// Indices of certificates that a client may get though another one is for the same name and comes first.
    var alternatives: [Int] {
        guard !self.byKind.isEmpty else { return [] }
        return self.names.indices.filter { place in
            place > 0 && self.names[place].contains { self.all.index(for: $0) != place }
        }
    }

    /// The index of the first certificate for the name that is asked for, whatever its key.
    package func place(forName name: String?) -> Int { self.all.place(for: name) }

    /// The index of the certificate for a client with this ClientHello.
    package func place(for hello: ClientHello) -> Int {
        let first = self.place(forName: hello.serverName)
        let known = hello.speaksTLS13 ? hello.keyKinds : hello.keyKinds.intersection(self.kindsOfTLS12)
        guard !self.byKind.isEmpty, !known.contains(self.kinds[first]) else { return first }
        // A client that asks for none of the names gets the first certificate, or another one for the same host whose key it can
        // use.
        let names = [hello.serverName, self.names[0].first].compactMap(\.self)
        guard let name = names.first(where: { self.all.index(for: $0) != nil }) else { return first }
        return self.byKind.filter { known.contains($0.kind) }.compactMap { $0.names.index(for: name) }.min() ?? first
    }

    /// Whether a host has a certificate, and it is not the one at an index.
    package func isElsewhere(_ host: String, than place: Int) -> Bool {
        guard let first = self.all.index(for: host), first != place else { return false }
        return ServerNames([self.names[place]]).index(for: host) == nil
    }
}

/// The certificate that a client was shown because of the name that it asked for.
package struct ShownCertificate {
    let choice: CertificateChoice
    /// Its index among the listener's.
    let place: Int
    /// The host that was last checked, since most requests of a connection are for one.
    private var lastHost: [UInt8] = []
    private var isLastElsewhere = false

    package init(_ choice: CertificateChoice, place: Int) {
        self.choice = choice
        self.place = place
    }

    /// Whether another of the listener's certificates is for a host, and this one is not.
    package mutating func isElsewhere(_ host: UnsafeRawBufferPointer) -> Bool {
        if !host.elementsEqual(self.lastHost) {
            self.lastHost = Array(host)
            self.isLastElsewhere = self.choice.isElsewhere(String(decoding: host, as: UTF8.self), than: self.place)
        }
        return self.isLastElsewhere
    }
}
