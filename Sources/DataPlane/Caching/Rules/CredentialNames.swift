import HTTPWire

/// Recognizes a request's credentials by their names.
enum CredentialNames {
    /// The parts of header names that suggest credentials, besides those that end in `token`, `key` or `secret`.
    private static let words: HeaderNameSet = HeaderNameSet([
        "cookie", "authorization", "auth", "authentication", "authenticated", "session", "sessionid", "user", "userid",
        "username", "email", "jwt", "password", "cert", "credential", "credentials", "oidc", "identity", "principal",
        "signature",
    ])

    /// Whether browsers send a header for everyone, whatever its name suggests.
    @inline(__always)
    static func isExempt(_ name: UnsafeRawBufferPointer) -> Bool {
        ASCII.equals(name, lowercase: UnsafeRawBufferPointer("user-agent")) || name.begins(with: "accept")
            || name.begins(with: "sec-")
    }

    static func suggestsCredentials(_ name: UnsafeRawBufferPointer) -> Bool {
        var rest: Slice<UnsafeRawBufferPointer> = name[...]
        while !rest.isEmpty {
            let word: UnsafeRawBufferPointer = UnsafeRawBufferPointer(
                rebasing: rest.prefix { UInt8(ascii: "a")...UInt8(ascii: "z") ~= ASCII.lowercased($0) }
            )
            if self.words.contains(word) || self.hasSecretSuffix(word) { return true }
            rest = rest.dropFirst(word.count + 1)
        }
        return false
    }

    /// Appends the sorted names of a request's cookies and credential headers to a key.
    static func append(of request: UnsafeRawBufferPointer, to key: inout [UInt8]) {
        var names: [[UInt8]] = []
        for line in HeaderLines(request) {
            if line.isNamed("cookie") {
                var cookies: CookiePairs = CookiePairs(line.value)
                // Some applications empty a cookie at logout, which then differs from one with a value.
                while let cookie = cookies.next() {
                    names.append(Array(cookie.name) + (cookie.value.isEmpty ? ";" : "=").utf8)
                }
            } else if !line.value.isEmpty, !self.isExempt(line.name), self.suggestsCredentials(line.name) {
                names.append(line.name.map(ASCII.lowercased))
            }
        }
        key += "\ncredential names".utf8
        for name in names.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            key.append(UInt8(ascii: "\n"))
            key += name
        }
    }

    private static func hasSecretSuffix(_ word: UnsafeRawBufferPointer) -> Bool {
        // The last letter rules out most words without a comparison.
        switch word.last.map(ASCII.lowercased) {
        case UInt8(ascii: "n")?: word.ends(with: "token")
        case UInt8(ascii: "y")?: word.ends(with: "key")
        case UInt8(ascii: "t")?: word.ends(with: "secret")
        default: false
        }
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func ends(with lowercase: StaticString) -> Bool {
        Self(rebasing: self.suffix(lowercase.utf8CodeUnitCount)).begins(with: lowercase)
    }
}
