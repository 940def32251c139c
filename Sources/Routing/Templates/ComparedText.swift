import HTTPWire

/// A text of a request as expressions are compared with it, which also knows how the request has it.
///
/// A path is compared without its escapes, and `group%2Fname` is one segment while `group/name` is two: so what a group of an
/// expression matched goes on as it was sent.
struct ComparedText {
    private(set) var bytes: [UInt8] = []
    private var sent: [UInt8] = []
    /// Where each byte ends in what was sent; nil where both are the same.
    private var ends: [Int]? = []
    /// The places of text that people read, such as a field's value, which stands in no URI as it is.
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

    /// Appends the path of a request; `known`: Its compared form, where that is known and may be another.
    mutating func append(path: UnsafeRawBufferPointer, comparedAs known: UnsafeRawBufferPointer?) {
        let (compared, ends) = RequestPath.comparedWithEnds(path)
        // A path with dot segments was resolved before.
        if let known, !known.elementsEqual(compared) { return self.append(text: known) }
        self.ends?.append(contentsOf: ends.map { $0 + self.sent.count })
        self.bytes += compared
        self.sent += path
    }

    /// Appends what a request has in the same form, or the configuration.
    mutating func append(_ part: some Collection<UInt8>) {
        self.ends?.append(contentsOf: (0..<part.count).map { self.sent.count + $0 + 1 })
        self.bytes += part
        self.sent += part
    }

    /// Appends text that people read.
    mutating func append(text: some Collection<UInt8>) {
        self.texts.append(self.bytes.count..<(self.bytes.count + text.count))
        self.append(text)
    }

    /// A part of it as it was sent; nil where it has text that stands in no URI as it is.
    fileprivate func sent(_ place: Range<Int>) -> ArraySlice<UInt8>? {
        guard let ends = self.ends else { return self.bytes[place] }
        guard !self.texts.contains(where: { $0.overlaps(place) }) else { return nil }
        // What was left out at the end of a path, such as parameters behind its last slash, belongs to what reaches to that end.
        func end(_ count: Int) -> Int {
            count == 0 ? 0 : count == ends.count ? self.sent.count : ends[count - 1]
        }
        let start = place.lowerBound == 0 ? 0 : ends[place.lowerBound - 1]
        return self.sent[start..<max(start, end(place.upperBound))]
    }
}

/// What the groups of an expression matched; the first is the whole match.
struct MatchedGroups {
    private let text: ComparedText
    private let places: [Range<Int>]

    /// `places`: Where they lie in the text.
    init(_ places: [Range<Int>], in text: ComparedText) {
        self.text = text
        self.places = places
    }

    /// Calls a closure with what a group matched and what its bytes mean at a place; with nil for nothing.
    func with(
        _ index: Int,
        for target: TemplatePlace,
        _ body: (UnsafeRawBufferPointer?, TemplatePlace.Kind) -> Void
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
