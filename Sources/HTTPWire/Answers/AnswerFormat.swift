/// The forms in which an answer of the node's own can be written.
package enum AnswerFormat: Sendable, CaseIterable {
    /// A line of plain text, for clients that accept anything.
    case text
    /// `application/problem+json` (RFC 9457).
    case json
    /// A page for people.
    case html

    /// The value of `Content-Type`.
    package var contentType: StaticString {
        switch self {
        case .text: "text/plain; charset=utf-8"
        case .json: "application/problem+json"
        case .html: "text/html; charset=utf-8"
        }
    }

    /// The media types that a client names it by.
    private var mediaTypes: [StaticString] {
        switch self {
        case .text: ["text/plain"]
        case .json: ["application/problem+json", "application/json"]
        case .html: ["text/html"]
        }
    }

    /// How much a client wants a format: compared first by its quality value, then by how exactly it is named, then by how early.
    private struct Rank: Comparable {
        var quality = 0
        var precision = -1
        var place = 0

        static func < (left: Self, right: Self) -> Bool {
            (left.quality, left.precision, -left.place) < (right.quality, right.precision, -right.place)
        }
    }

    /// The format that a client wants most; of several that it wants alike, the first.
    ///
    /// - Parameters:
    ///   - accept: The value of Accept; empty for a client that takes anything.
    ///   - formats: The formats to choose from, best first.
    /// - Returns: Nil where it wants none of them.
    package static func preferred(by accept: UnsafeRawBufferPointer, among formats: [Self]) -> Self? {
        guard !accept.isEmpty else { return formats.first }
        let ranges = Array(QualityList(accept))
        var best: (format: Self, rank: Rank)?
        for format in formats {
            guard let rank = format.mediaTypes.map({ Self.rank(of: $0, in: ranges) }).max(), rank.quality > 0 else {
                continue
            }
            if best.map({ $0.rank < rank }) ?? true { best = (format, rank) }
        }
        return best?.format
    }

    /// Whether the value of Accept is that of a browser that opens a page: it wants nothing more than HTML, and no JSON first.
    package static func isPageWanted(by accept: UnsafeRawBufferPointer) -> Bool {
        let ranges = Array(QualityList(accept))
        let most = ranges.map(\.quality).max() ?? 0
        let best = ranges.filter { $0.quality == most }.map { String(lowercase: $0.name) }
        guard most > 0, let first = best.first, !first.hasSuffix("json") else { return false }
        return best.contains("text/html") || best.contains("application/xhtml+xml")
    }

    /// The most exact range that covers a type decides (RFC 9110 section 12.5.1).
    private static func rank(of type: StaticString, in ranges: [QualityList.Member]) -> Rank {
        let type = UnsafeRawBufferPointer(type)
        var rank = Rank()
        for (place, range) in ranges.enumerated() {
            let precision: Int
            if ASCII.equals(range.name, lowercase: type) {
                precision = 2
            } else if range.name.elementsEqual([Octet.asterisk, Octet.slash, Octet.asterisk]) {
                precision = 0
            } else if range.name.last == Octet.asterisk, range.name.count > 2,
                ASCII.equals(
                    UnsafeRawBufferPointer(rebasing: range.name.dropLast()),
                    lowercase: UnsafeRawBufferPointer(rebasing: type.prefix(range.name.count - 1))
                )
            {
                precision = 1
            } else {
                continue
            }
            if precision > rank.precision { rank = Rank(quality: range.quality, precision: precision, place: place) }
        }
        return rank
    }
}
