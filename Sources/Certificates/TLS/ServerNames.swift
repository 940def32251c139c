import Base

/// Finds the certificate for the name that a client asks for (SNI): by the name itself, then by a wildcard for its first label.
struct ServerNames: Sendable, Equatable {
    private var exact: [String: Int] = [:]
    /// Indices by what follows `*.` in a wildcard.
    private var wildcards: [String: Int] = [:]
    /// The first certificate that is for an address: clients that connect to one ask for no name.
    private var unnamed: Int?

    /// `names`: The names of each certificate, lower case, in the order of preference: of two with the same name the first is
    /// used.
    init(_ names: [[String]]) {
        for (index, names) in names.enumerated() {
            for name in names {
                if name.hasPrefix("*.") {
                    let suffix = String(name.dropFirst(2))
                    self.wildcards[suffix] = self.wildcards[suffix] ?? index
                } else {
                    if self.unnamed == nil, IPAddress(name) != nil { self.unnamed = index }
                    self.exact[name] = self.exact[name] ?? index
                }
            }
        }
    }

    var hasAddress: Bool { self.unnamed != nil }

    /// The index of the certificate for a client that asks for this name, or for none.
    func place(for name: String?) -> Int { (name.map { self.index(for: $0) } ?? self.unnamed) ?? 0 }

    /// The index of the certificate for a name; nil when none is for it.
    ///
    /// RFC 9525 section 6.3: a wildcard stands for one whole label, the first.
    func index(for name: String) -> Int? {
        var name = name.lowercased()
        if name.hasSuffix(".") { name.removeLast() }
        if let index = self.exact[name] { return index }
        guard !self.wildcards.isEmpty, let dot = name.firstIndex(of: "."), dot != name.startIndex else { return nil }
        return self.wildcards[String(name[name.index(after: dot)...])]
    }
}
