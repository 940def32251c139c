import HTTPWire

/// Normalized regex input that can be mapped back to the raw request bytes.
///
/// Paths are matched after decoding, but `group%2Fname` is one segment and `group/name` is two. Captures are therefore
/// forwarded in their raw form.
struct NormalizedText {
    private(set) var bytes: [UInt8] = []
    private var raw: [UInt8] = []
    /// Each byte's end offset in `raw`; nil if the two forms are identical.
    private var rawEndOffsets: [Int]? = []
    /// The ranges of plain text, such as header values, that must be escaped before use in a URI.
    private var plainTextRanges: [Range<Int>] = []

    init() {}

    init(path: UnsafeRawBufferPointer) {
        if RequestPath.isNormalized(path) {
            self.bytes = Array(path)
            self.rawEndOffsets = nil
        } else {
            self.append(path: path, normalizedAs: nil)
        }
    }

    /// Appends a request path.
    ///
    /// `known` is its normalized form, if already computed.
    mutating func append(path: UnsafeRawBufferPointer, normalizedAs known: UnsafeRawBufferPointer?) {
        let (normalized, rawEndOffsets) = RequestPath.normalizedWithOffsets(path)
        // The two normalized paths differ if dot segments were resolved earlier.
        if let known, !known.elementsEqual(normalized) { return self.append(text: known) }
        self.rawEndOffsets?.append(contentsOf: rawEndOffsets.map { $0 + self.raw.count })
        self.bytes += normalized
        self.raw += path
    }

    /// Appends bytes whose raw and normalized forms are identical.
    mutating func append(_ part: some Collection<UInt8>) {
        self.rawEndOffsets?.append(contentsOf: (0..<part.count).map { self.raw.count + $0 + 1 })
        self.bytes += part
        self.raw += part
    }

    /// Appends plain text that is not URI-encoded.
    mutating func append(text: some Collection<UInt8>) {
        self.plainTextRanges.append(self.bytes.count..<(self.bytes.count + text.count))
        self.append(text)
    }

    /// The original request bytes for a range of the normalized text; nil if the range overlaps text that is not
    /// URI-encoded.
    fileprivate func raw(_ range: Range<Int>) -> ArraySlice<UInt8>? {
        guard let rawEndOffsets = self.rawEndOffsets else { return self.bytes[range] }
        guard !self.plainTextRanges.contains(where: { $0.overlaps(range) }) else { return nil }
        // Trailing bytes removed by normalization, such as parameters, belong to the range that reaches the end.
        func end(_ count: Int) -> Int {
            count == 0 ? 0 : count == rawEndOffsets.count ? self.raw.count : rawEndOffsets[count - 1]
        }
        let start = range.lowerBound == 0 ? 0 : rawEndOffsets[range.lowerBound - 1]
        return self.raw[start..<max(start, end(range.upperBound))]
    }
}

/// The capture groups of a regex match.
///
/// Group 0 is the whole match.
struct RegexCaptures {
    private let text: NormalizedText
    private let ranges: [Range<Int>]

    init(_ ranges: [Range<Int>], in text: NormalizedText) {
        self.text = text
        self.ranges = ranges
    }

    /// Calls `body` with a capture in the form that `target` needs, or with nil if it is empty.
    func withCapture(
        _ index: Int,
        for target: EscapingContext,
        _ body: (UnsafeRawBufferPointer?, EscapingContext.ValueEncoding) -> Void
    ) {
        guard index < self.ranges.count else { return body(nil, .text) }
        let range = self.ranges[index]
        if target.preservesPercentEncoding, let raw = self.text.raw(range) {
            raw.withUnsafeBytes { body($0.isEmpty ? nil : $0, .path) }
        } else {
            self.text.bytes[range].withUnsafeBytes { body($0.isEmpty ? nil : $0, .text) }
        }
    }
}
