/// Evaluates many JSON pointers in one strict pass over a document (RFC 8259), which may arrive in chunks.
///
/// The whole document is validated so that parsers cannot disagree on where it ends. A duplicate key on a pointer's
/// path makes its value ambiguous, because some parsers use the first and others the last.
struct JSONScanner {
    /// The value that a JSON pointer refers to in the document.
    enum LookupResult {
        case missing
        /// The document is malformed or too deeply nested, or a key on the path is duplicated.
        case ambiguous
        /// An unescaped string, truncated like a ``CapturedBodyValue``.
        case string([UInt8])
        /// A number, `true`, `false` or `null` as it is written.
        case literal([UInt8])
        /// An object or an array.
        case container
    }

    /// The next expected input.
    private enum State {
        case value, valueOrEnd, key, keyOrEnd, colon, separator
        case string, escape, literal
        case failed
    }

    /// An open object or array.
    private struct Container {
        /// Its node in the pointer tree, or -1 if no pointer passes through it.
        let node: Int
        let isArray: Bool
        var nextIndex: Int = 0
    }

    static let maxDepth: Int = 128

    private let tree: JSONPointerTree
    private var state: State = .value
    private var containers: [Container] = []
    /// The pointer tree node of the current value, or -1 if no pointer passes through it.
    private var node: Int = 0
    private var isInKey: Bool = false
    private var isCapturing: Bool = false
    private var token: CapturedBodyValue = CapturedBodyValue()
    /// The escape sequence so far, without its backslash.
    private var escape: [UInt8] = []
    private var literal: JSONLiteralState = .minus
    /// How often each node of the pointer tree was visited, to detect duplicate keys.
    private var visitCounts: [UInt8]
    private var resultBytes: Int = 0
    /// The values found so far, by pointer index; further input can change one only to `ambiguous`.
    private(set) var results: [LookupResult]

    init(_ tree: JSONPointerTree) {
        self.tree = tree
        self.results = [LookupResult](repeating: .missing, count: tree.pointerCount)
        self.visitCounts = [UInt8](repeating: 0, count: tree.nodes.count)
    }

    var hasFailed: Bool { self.state == .failed }
    var capturedBytes: Int { self.resultBytes + self.token.count }

    /// Looks up every JSON pointer in a whole document, and returns the results by pointer index.
    ///
    /// All results are ambiguous if the request's CPU budget runs out.
    static func lookUpPointers(
        _ tree: JSONPointerTree,
        in json: UnsafeRawBufferPointer,
        within budget: RuleMatchingCPUBudget
    ) -> [LookupResult] {
        var scanner = JSONScanner(tree)
        if !budget.scan(json, { scanner.scan($0) }) { scanner.state = .failed }
        scanner.finish()
        return scanner.results
    }

    mutating func scan(_ bytes: UnsafeRawBufferPointer) {
        var index = 0
        while index < bytes.count {
            let byte = bytes[index]
            switch self.state {
            case .failed: return
            case .string:
                index = self.scanString(bytes, from: index)
                continue
            case .escape: self.continueEscape(with: byte)
            case .literal:
                guard let next = self.literal.advanced(by: byte) else {
                    self.endLiteral()
                    continue
                }
                self.literal = next
                if self.isCapturing { self.token.append(byte) }
            default: if byte != 0x20, byte != 0x0A, byte != 0x0D, byte != 0x09 { self.beginToken(with: byte) }
            }
            index += 1
        }
    }

    /// Ends the document, which makes the results final.
    mutating func finish() {
        if self.state == .literal { self.endLiteral() }
        guard self.state == .separator, self.containers.isEmpty else {
            self.results = Array(repeating: .ambiguous, count: self.tree.pointerCount)
            return
        }
        guard self.visitCounts.contains(where: { $0 > 1 }) else { return }
        for (index, node) in self.tree.nodes.enumerated() {
            if self.visitCounts[node.parent] > 1 { self.visitCounts[index] = 2 }
            if self.visitCounts[index] > 1, node.pointerIndex >= 0 { self.results[node.pointerIndex] = .ambiguous }
        }
    }

    private mutating func beginToken(with byte: UInt8) {
        switch (self.state, byte) {
        case (.valueOrEnd, UInt8(ascii: "]")), (.keyOrEnd, UInt8(ascii: "}")), (.separator, UInt8(ascii: "]")),
            (.separator, UInt8(ascii: "}")):
            self.state = self.containers.popLast()?.isArray == (byte == UInt8(ascii: "]")) ? .separator : .failed
        case (.value, _), (.valueOrEnd, _): self.beginValue(with: byte)
        case (.key, UInt8(ascii: "\"")), (.keyOrEnd, UInt8(ascii: "\"")):
            (self.state, self.isInKey, self.isCapturing) = (.string, true, self.containers.last?.node != -1)
        case (.colon, UInt8(ascii: ":")): self.state = .value
        case (.separator, UInt8(ascii: ",")):
            self.state = self.containers.last.map { $0.isArray ? .value : .key } ?? .failed
        default: self.state = .failed
        }
    }

    private mutating func beginValue(with byte: UInt8) {
        if let parent = self.containers.last, parent.isArray {
            self.visit(parent.node < 0 ? nil : self.tree.nodes[parent.node].childrenByIndex[parent.nextIndex])
            self.containers[self.containers.count - 1].nextIndex += 1
        }
        self.isCapturing = self.node >= 0 && self.tree.nodes[self.node].pointerIndex >= 0
        if self.containers.count > Self.maxDepth {
            self.state = .failed
        } else if byte == UInt8(ascii: "\"") {
            (self.state, self.isInKey) = (.string, false)
        } else if byte == UInt8(ascii: "{") || byte == UInt8(ascii: "[") {
            if self.isCapturing { self.record(.container) }
            self.containers.append(Container(node: self.node, isArray: byte == UInt8(ascii: "[")))
            self.state = byte == UInt8(ascii: "[") ? .valueOrEnd : .keyOrEnd
        } else if let literal = JSONLiteralState(firstByte: byte) {
            (self.state, self.literal) = (.literal, literal)
            if self.isCapturing { self.token.append(byte) }
        } else {
            self.state = .failed
        }
    }

    /// Makes a node that of the next value, and counts the visit.
    private mutating func visit(_ node: Int?) {
        self.node = node ?? -1
        if let node { self.visitCounts[node] = min(2, self.visitCounts[node] + 1) }
    }

    private mutating func record(_ result: LookupResult) {
        let pointer = self.tree.nodes[self.node].pointerIndex
        guard case .missing = self.results[pointer] else { return }
        self.results[pointer] = result
        self.resultBytes += self.token.count
    }

    private mutating func endLiteral() {
        self.state = self.literal.isComplete ? .separator : .failed
        if self.isCapturing { self.record(.literal(self.token.bytes)) }
        self.token.clear()
    }

    /// Scans a string up to its end, an escape or the end of the chunk, and returns the next index.
    private mutating func scanString(_ bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
        var tokenizer = JSONTokenizer(bytes: bytes, position: start)
        let hasDelimiter: Bool = tokenizer.skipPlainText()
        let end: Int = tokenizer.position
        if self.isCapturing { self.token.append(UnsafeRawBufferPointer(rebasing: bytes[start..<end])) }
        guard hasDelimiter else { return end }
        switch bytes[end] {
        case UInt8(ascii: "\""): self.endString()
        case UInt8(ascii: "\\"):
            tokenizer.position += 1
            if let scalar = tokenizer.parseEscape() {
                if self.isCapturing { for unit in scalar.utf8 { self.token.append(unit) } }
                return tokenizer.position
            }
            // The escape is invalid, or continues in the next chunk.
            self.state = .escape
        default: self.state = .failed
        }
        return end + 1
    }

    private mutating func endString() {
        self.state = self.isInKey ? .colon : .separator
        if !self.isInKey {
            if self.isCapturing { self.record(.string(self.token.bytes)) }
        } else if self.isCapturing, let parent = self.containers.last?.node {
            self.visit(self.token.bytes.withUnsafeBytes { self.tree.nodes[parent].childrenByKey.value(of: $0) })
        } else {
            self.visit(nil)
        }
        if self.isCapturing { self.token.clear() }
    }

    private mutating func continueEscape(with byte: UInt8) {
        self.escape.append(byte)
        // An escape is one character, `uXXXX`, or a surrogate pair such as `uD83D\uDE00`.
        if self.escape[0] == UInt8(ascii: "u"), self.escape.count != 5, self.escape.count != 11 { return }
        let scalar: Unicode.Scalar? = self.escape.withUnsafeBytes { bytes in
            var tokenizer = JSONTokenizer(bytes: bytes)
            return tokenizer.parseEscape()
        }
        guard let scalar else {
            if self.escape.count != 5 { self.state = .failed }
            return
        }
        if self.isCapturing { for unit in scalar.utf8 { self.token.append(unit) } }
        self.escape.removeAll(keepingCapacity: true)
        self.state = .string
    }
}
