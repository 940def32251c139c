/// The content codings by which the node compresses answers.
package enum ContentCoding: UInt8, Sendable, CaseIterable {
    /// RFC 1952.
    case gzip
    /// RFC 8878.
    case zstd

    /// The name in Accept-Encoding and Content-Encoding.
    package var name: StaticString {
        switch self {
        case .gzip: "gzip"
        case .zstd: "zstd"
        }
    }

    /// The coding that a client wants most; of several that it wants alike, the first.
    ///
    /// - Parameters:
    ///   - accept: The value of Accept-Encoding; empty for a client that says nothing, which gets none.
    ///   - codings: Those that there are, best first.
    /// - Returns: Nil where the client wants none of them, or would rather have the answer as it is.
    package static func preferred(by accept: UnsafeRawBufferPointer, among codings: [Self]) -> Self? {
        guard !accept.isEmpty else { return nil }
        var best: (coding: Self, quality: Int)?
        for coding in codings {
            let quality = coding.quality(in: accept)
            if quality > best?.quality ?? 0 { best = (coding, quality) }
        }
        return best?.coding
    }

    /// How much a client wants this coding; 0 where it would rather have the answer as it is.
    private func quality(in accept: UnsafeRawBufferPointer) -> Int {
        var named: Int?
        var (others, plain) = (0, 0)
        for member in QualityList(accept) {
            if self.isNamed(member.name) {
                named = max(named ?? 0, member.quality)
            } else if ASCII.equals(member.name, "*") {
                others = member.quality
            } else if ASCII.equals(member.name, "identity") {
                plain = member.quality
            }
        }
        let quality = named ?? others
        return quality < plain ? 0 : quality
    }

    private func isNamed(_ name: UnsafeRawBufferPointer) -> Bool {
        // RFC 9110 section 8.4.1.3 has `x-gzip` as a second name for gzip.
        ASCII.equals(name, self.name) || (self == .gzip && ASCII.equals(name, "x-gzip"))
    }
}
