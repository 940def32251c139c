/// The content codings supported for response compression.
package enum ContentCoding: UInt8, Sendable, CaseIterable {
    /// The gzip format (RFC 1952).
    case gzip
    /// The Zstandard format (RFC 8878).
    case zstd

    /// The name in Accept-Encoding and Content-Encoding.
    package var name: StaticString {
        switch self {
        case .gzip: "gzip"
        case .zstd: "zstd"
        }
    }

    /// Negotiates the content coding.
    ///
    /// Ties go to the first of `codings`.
    ///
    /// - Parameters:
    ///   - accept: The Accept-Encoding value; empty means no compression.
    ///   - codings: The available codings, in order of preference.
    /// - Returns: Nil if none is acceptable or the client prefers `identity`.
    package static func negotiate(acceptEncoding accept: UnsafeRawBufferPointer, among codings: [Self]) -> Self? {
        guard !accept.isEmpty else { return nil }
        var best: (coding: Self, quality: Int)?
        for coding in codings {
            let quality = coding.quality(inAcceptEncoding: accept)
            if quality > best?.quality ?? 0 { best = (coding, quality) }
        }
        return best?.coding
    }

    /// The client's q-value for this coding, or 0 if it prefers `identity`.
    private func quality(inAcceptEncoding headerValue: UnsafeRawBufferPointer) -> Int {
        var named: Int?
        var (others, plain) = (0, 0)
        for member in QualityValueList(headerValue) {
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
        // `x-gzip` is an alias for gzip (RFC 9110 section 8.4.1.3).
        ASCII.equals(name, self.name) || (self == .gzip && ASCII.equals(name, "x-gzip"))
    }
}
