/// The body format of a locally generated response.
package enum LocalResponseFormat: Sendable, CaseIterable {
    /// A line of plain text, for clients that accept anything.
    case text
    /// `application/problem+json` (RFC 9457).
    case json
    /// An HTML page, for browsers.
    case html

    /// The value of `Content-Type`.
    package var contentType: StaticString {
        switch self {
        case .text: "text/plain; charset=utf-8"
        case .json: "application/problem+json"
        case .html: "text/html; charset=utf-8"
        }
    }

    /// The media types that select this format in Accept.
    private var mediaTypes: [StaticString] {
        switch self {
        case .text: ["text/plain"]
        case .json: ["application/problem+json", "application/json"]
        case .html: ["text/html"]
        }
    }

    /// A client's preference for a format, ordered by q-value, then specificity, then position in the list.
    private struct Preference: Comparable {
        var quality = 0
        var specificity = -1
        var position = 0

        static func < (left: Self, right: Self) -> Bool {
            (left.quality, left.specificity, -left.position) < (right.quality, right.specificity, -right.position)
        }
    }

    /// Negotiates the response format.
    ///
    /// Ties go to the first of `formats`.
    ///
    /// - Parameters:
    ///   - accept: The Accept header value; empty accepts anything.
    ///   - formats: The available formats, in order of preference.
    /// - Returns: Nil if none is acceptable.
    package static func negotiate(acceptHeader accept: UnsafeRawBufferPointer, among formats: [Self]) -> Self? {
        guard !accept.isEmpty else { return formats.first }
        let ranges = Array(QualityValueList(accept))
        var best: (format: Self, rank: Preference)?
        for format in formats {
            guard let rank = format.mediaTypes.lazy.map({ Self.rank(of: $0, inAcceptRanges: ranges) }).max(),
                rank.quality > 0
            else {
                continue
            }
            if best.map({ $0.rank < rank }) ?? true { best = (format, rank) }
        }
        return best?.format
    }

    /// Whether Accept looks like a browser navigation: HTML has the highest q-value and JSON is not listed first.
    package static func prefersHTML(acceptHeader accept: UnsafeRawBufferPointer) -> Bool {
        let ranges = Array(QualityValueList(accept))
        let most = ranges.map(\.quality).max() ?? 0
        let best = ranges.filter { $0.quality == most }.map { String(lowercase: $0.name) }
        guard most > 0, let first = best.first, !first.hasSuffix("json") else { return false }
        return best.contains("text/html") || best.contains("application/xhtml+xml")
    }

    /// Ranks a media type by the most specific range that matches it (RFC 9110 section 12.5.1).
    private static func rank(of type: StaticString, inAcceptRanges ranges: [QualityValueList.Member]) -> Preference {
        let type = UnsafeRawBufferPointer(type)
        var rank = Preference()
        for (position, range) in ranges.enumerated() {
            let specificity: Int
            if ASCII.equals(range.name, lowercase: type) {
                specificity = 2
            } else if ASCII.equals(range.name, "*/*") {
                specificity = 0
            } else if range.name.last == Octet.asterisk, range.name.count > 2,
                ASCII.equals(
                    UnsafeRawBufferPointer(rebasing: range.name.dropLast()),
                    lowercase: UnsafeRawBufferPointer(rebasing: type.prefix(range.name.count - 1))
                )
            {
                specificity = 1
            } else {
                continue
            }
            if specificity > rank.specificity {
                rank = Preference(quality: range.quality, specificity: specificity, position: position)
            }
        }
        return rank
    }
}
