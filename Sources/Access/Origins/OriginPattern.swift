/// An origin such as `https://app.example.com`, with an optional `*` that matches letters, digits, hyphens and dots.
///
/// `https://*.example.com` matches all subdomains and `http://localhost:*` all ports. Neither matches an unrelated
/// origin.
package struct OriginPattern: Sendable, Equatable {
    private let beginning: [UInt8]
    /// The text after the `*`; nil if there is no wildcard.
    private let end: [UInt8]?

    package init(_ text: String) {
        let parts = text.lowercased().utf8.split(
            separator: UInt8(ascii: "*"),
            maxSplits: 1,
            omittingEmptySubsequences: false
        )
        beginning = Array(parts[0])
        end = parts.count > 1 ? Array(parts[1]) : nil
    }

    package func covers(_ origin: some Collection<UInt8>) -> Bool {
        guard let end else { return origin.elementsEqual(beginning) }
        guard origin.count > beginning.count + end.count, origin.starts(with: beginning),
            origin.suffix(end.count).elementsEqual(end)
        else { return false }
        return origin.dropFirst(beginning.count).dropLast(end.count).allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"),
                UInt8(ascii: "."):
                true
            default: false
            }
        }
    }
}
