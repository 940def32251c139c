/// An origin such as `https://app.example.com`, with an optional `*` that matches letters, digits, hyphens and dots.
///
/// `https://*.example.com` matches all subdomains and `http://localhost:*` all ports. Neither matches an unrelated
/// origin.
package struct CORSOriginPattern: Sendable, Equatable {
    private let prefix: [UInt8]
    /// The text after the `*`; nil if there is no wildcard.
    private let suffix: [UInt8]?

    package init(_ text: String) {
        let parts = text.lowercased().utf8.split(
            separator: UInt8(ascii: "*"),
            maxSplits: 1,
            omittingEmptySubsequences: false
        )
        prefix = Array(parts[0])
        suffix = parts.count > 1 ? Array(parts[1]) : nil
    }

    package func matches(_ origin: some Collection<UInt8>) -> Bool {
        guard let suffix else { return origin.count == prefix.count && origin.elementsEqual(prefix) }
        guard origin.count > prefix.count + suffix.count, origin.starts(with: prefix),
            origin.suffix(suffix.count).elementsEqual(suffix)
        else { return false }
        return origin.dropFirst(prefix.count).dropLast(suffix.count).allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"),
                UInt8(ascii: "."):
                true
            default: false
            }
        }
    }
}
