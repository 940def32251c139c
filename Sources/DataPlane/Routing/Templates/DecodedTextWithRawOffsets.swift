import HTTPWire

/// The decoded request text that a regex is matched against, with a mapping back to the bytes that the client sent.
///
/// Captures are forwarded in their original encoding, since decoding would turn the one path segment `group%2Fname`
/// into two.
struct DecodedTextWithRawOffsets {
    private(set) var normalizedBytes: [UInt8] = []
    private var rawBytes: [UInt8] = []
    /// For each normalized byte, its end offset in `raw`; nil if the normalized and raw text are identical.
    private var rawEndOffsetsByNormalizedByte: [Int]? = []
    /// The ranges of plain text, such as header values, that must be escaped before use in a URI.
    private var plainTextRanges: [Range<Int>] = []

    init() {}

    init(path: UnsafeRawBufferPointer) {
        if RequestPath.isNormalized(path) {
            self.normalizedBytes = Array(path)
            self.rawEndOffsetsByNormalizedByte = nil
        } else {
            self.append(path: path, normalizedAs: nil)
        }
    }

    /// Appends a request path.
    ///
    /// `knownNormalizedPath` is its normalized form, if already computed.
    mutating func append(path: UnsafeRawBufferPointer, normalizedAs knownNormalizedPath: UnsafeRawBufferPointer?) {
        let (normalized, rawEndOffsets) = RequestPath.normalizedWithOffsets(path)
        // If the caller's normalized path had `.` or `..` segments resolved, its offsets cannot be mapped to the raw
        // path, so append it as plain text.
        if let knownNormalizedPath, !knownNormalizedPath.elementsEqual(normalized) {
            return self.appendPlainText(knownNormalizedPath)
        }
        self.rawEndOffsetsByNormalizedByte?.append(contentsOf: rawEndOffsets.map { $0 + self.rawBytes.count })
        self.normalizedBytes += normalized
        self.rawBytes += path
    }

    /// Appends bytes whose raw and normalized forms are identical.
    mutating func appendVerbatim(_ newBytes: some Collection<UInt8>) {
        self.rawEndOffsetsByNormalizedByte?.append(
            contentsOf: (0..<newBytes.count).map { self.rawBytes.count + $0 + 1 }
        )
        self.normalizedBytes += newBytes
        self.rawBytes += newBytes
    }

    /// Appends plain text that is not URI-encoded.
    mutating func appendPlainText(_ text: some Collection<UInt8>) {
        self.plainTextRanges.append(self.normalizedBytes.count..<(self.normalizedBytes.count + text.count))
        self.appendVerbatim(text)
    }

    /// The original request bytes for a range of the normalized text; nil if the range overlaps text that is not
    /// URI-encoded.
    fileprivate func originalBytes(forNormalizedRange range: Range<Int>) -> ArraySlice<UInt8>? {
        guard let rawEndOffsets = self.rawEndOffsetsByNormalizedByte else { return self.normalizedBytes[range] }
        guard !self.plainTextRanges.contains(where: { $0.overlaps(range) }) else { return nil }
        // A capture that extends to the end of the path also includes trailing bytes that normalization removed, such
        // as `;` parameters.
        func end(_ count: Int) -> Int {
            count == 0 ? 0 : count == rawEndOffsets.count ? self.rawBytes.count : rawEndOffsets[count - 1]
        }
        let start = range.lowerBound == 0 ? 0 : rawEndOffsets[range.lowerBound - 1]
        return self.rawBytes[start..<max(start, end(range.upperBound))]
    }
}

/// The capture groups of a regex match.
///
/// Group 0 is the whole match.
struct RegexCaptures {
    private let regexInput: DecodedTextWithRawOffsets
    private let ranges: [Range<Int>]

    init(_ ranges: [Range<Int>], in text: DecodedTextWithRawOffsets) {
        self.regexInput = text
        self.ranges = ranges
    }

    /// Calls `body` with a regex capture group, still percent-encoded if `escapingContext` requires that, or with nil if it is
    /// empty.
    func withCapture(
        _ groupIndex: Int,
        for escapingContext: TemplateEscapingContext,
        _ body: (UnsafeRawBufferPointer?, TemplateEscapingContext.ValueEncoding) -> Void
    ) {
        guard groupIndex < self.ranges.count else { return body(nil, .text) }
        let range = self.ranges[groupIndex]
        if escapingContext.preservesPercentEncoding, let raw = self.regexInput.originalBytes(forNormalizedRange: range)
        {
            raw.withUnsafeBytes { body($0.isEmpty ? nil : $0, .path) }
        } else {
            self.regexInput.normalizedBytes[range].withUnsafeBytes { body($0.isEmpty ? nil : $0, .text) }
        }
    }
}
