import Base

/// Looks up a certificate by SNI name: first an exact match, then a wildcard, then the longest domain suffix.
package struct ServerNameIndex: Sendable, Equatable {
    private var indexByExactName: [String: Int] = [:]
    /// Certificate indices, keyed by the part of a wildcard name after `*.`.
    private var indexByWildcardSuffix: [String: Int] = [:]
    /// Certificate indices for names such as `.example.com`, which match subdomains of any depth.
    private var indexByDomainSuffix: [String: Int] = [:]
    /// The first certificate for an IP address, used for clients that send no SNI.
    private var ipCertificateIndex: Int?

    /// Builds the index from each certificate's lowercase host names.
    ///
    /// If two certificates share a name, the first wins.
    package init(_ names: [[String]]) {
        for (index, names) in names.enumerated() {
            for name in names {
                if name.hasPrefix("*.") {
                    let suffix = String(name.dropFirst(2))
                    self.indexByWildcardSuffix[suffix] = self.indexByWildcardSuffix[suffix] ?? index
                } else if name.hasPrefix(".") {
                    self.indexByDomainSuffix[name] = self.indexByDomainSuffix[name] ?? index
                } else {
                    if self.ipCertificateIndex == nil, IPAddress(name) != nil { self.ipCertificateIndex = index }
                    self.indexByExactName[name] = self.indexByExactName[name] ?? index
                }
            }
        }
    }

    package var hasIPCertificate: Bool { self.ipCertificateIndex != nil }

    /// Returns the certificate index for an optional SNI name, falling back to the first certificate.
    package func indexOrDefault(for name: String?) -> Int {
        (name.map { self.index(for: $0) } ?? self.ipCertificateIndex) ?? 0
    }

    /// Returns the index of the certificate that covers `name`, if any.
    ///
    /// A wildcard matches exactly the first label (RFC 9525 section 6.3).
    package func index(for name: String) -> Int? {
        var name = name.lowercased()
        if name.hasSuffix(".") { name.removeLast() }
        if let index = self.indexByExactName[name] { return index }
        if let dot = name.firstIndex(of: "."), dot != name.startIndex,
            let index = self.indexByWildcardSuffix[String(name[name.index(after: dot)...])]
        {
            return index
        }
        return self.indexByDomainSuffix.filter { name.hasSuffix($0.key) }.max { $0.key.count < $1.key.count }?.value
    }
}
