import HTTPWire

/// Normalized regex input that can be mapped back to the raw request bytes.
///
/// Paths are matched after decoding, but `group%2Fname` is one segment and `group/name` is two. Captures are therefore
/// forwarded in their raw form.
struct NormalizedText {
    private(set) var bytes: [UInt8] = []
    private var sent: [UInt8] = []
    /// Each byte's end offset in `raw`; nil if the two forms are identical.
    private var ends: [Int]? = []
    /// The ranges of plain text, such as header values, that must be escaped before use in a URI.
    private var texts: [Range<Int>] = []

    init() {}

    init(path: UnsafeRawBufferPointer) {
        if RequestPath.isPlain(path) {
            self.bytes = Array(path)
            self.ends = nil
        } else {
            self.append(path: path, comparedAs: nil)
        }
    }

    /// Appends a request path.
    ///
    /// `known` is its normalized form, if already computed.
    mutating func append(path: UnsafeRawBufferPointer, comparedAs known: UnsafeRawBufferPointer?) {
        let (compared, ends) = RequestPath.comparedWithEnds(path)
        // The forms differ if dot segments were resolved earlier.
        if let known, !known.elementsEqual(compared) { return self.append(text: known) }
        self.ends?.append(contentsOf: ends.map { $0 + self.sent.count })
        self.bytes += compared
        self.sent += path
    }

    /// Appends bytes whose raw and normalized forms are identical.
    mutating func append(_ part: some Collection<UInt8>) {
        self.ends?.append(contentsOf: (0..<part.count).map { self.sent.count + $0 + 1 })
        self.bytes += part
        self.sent += part
    }

    /// Appends plain text that is not URI-encoded.
    mutating func append(text: some Collection<UInt8>) {
        self.texts.append(self.bytes.count..<(self.bytes.count + text.count))
        self.append(text)
    }

    /// The raw form of a range; nil if it overlaps plain text.
    fileprivate func sent(_ place: Range<Int>) -> ArraySlice<UInt8>? {
        guard let ends = self.ends else { return self.bytes[place] }
        guard !self.texts.contains(where: { $0.overlaps(place) }) else { return nil }
        // Trailing bytes removed by normalization, such as parameters, belong to the range that reaches the end.
        func end(_ count: Int) -> Int {
            count == 0 ? 0 : count == ends.count ? self.sent.count : ends[count - 1]
        }
        let start = place.lowerBound == 0 ? 0 : ends[place.lowerBound - 1]
        return self.sent[start..<max(start, end(place.upperBound))]
    }
}

/// The capture groups of a regex match.
///
/// Group 0 is the whole match.
struct RegexCaptures {
    private let text: NormalizedText
    private let places: [Range<Int>]

    init(_ places: [Range<Int>], in text: NormalizedText) {
        self.text = text
        self.places = places
    }

    /// Calls `body` with a capture in the form that `target` needs, or with nil if it is empty.
    func with(
        _ index: Int,
        for target: EscapingContext,
        _ body: (UnsafeRawBufferPointer?, EscapingContext.Kind) -> Void
    ) {
        guard index < self.places.count else { return body(nil, .text) }
        let place = self.places[index]
        if target.takesEscapes, let sent = self.text.sent(place) {
            sent.withUnsafeBytes { body($0.isEmpty ? nil : $0, .path) }
        } else {
            self.text.bytes[place].withUnsafeBytes { body($0.isEmpty ? nil : $0, .text) }
        }
    }
}
