import HTTPWire

/// Evaluates many JSON pointers in one strict pass over a document (RFC 8259), without building a tree of values.
///
/// The whole document is validated so that parsers cannot disagree on where it ends. A duplicate key on a pointer's
/// path makes its value ambiguous, because some parsers use the first and others the last.
struct JSONScanner {
    /// The value found at a pointer.
    enum LookupResult {
        case missing
        /// The document is malformed or too deeply nested, or a key on the path is duplicated.
        case ambiguous
        /// An unescaped string.
        case string([UInt8])
        /// A number, `true`, `false` or `null` as it is written.
        case literal(UnsafeRawBufferPointer)
        /// An object or an array.
        case container
    }

    /// The maximum nesting depth, which keeps recursion well within a thread's stack.
    static let maxDepth = 128

    /// The number of bytes scanned between checks of the CPU time budget.
    ///
    /// A single long string may exceed it.
    private static let bytesPerBudgetCheck = 4_096

    private let bytes: UnsafeRawBufferPointer
    private let pointerTree: JSONPointerTree
    private let budget: MatchBudget
    private var position = 0
    /// The number of input bytes already counted against the CPU time budget.
    private var bytesChargedToBudget = 0
    /// The results, by pointer index.
    private var results: [LookupResult]
    /// How often each node of the JSON pointer tree was visited, to detect duplicate object keys.
    private var visitCountsByNode: [UInt8]

    private init(_ bytes: UnsafeRawBufferPointer, _ tree: JSONPointerTree, _ budget: MatchBudget) {
        self.bytes = bytes
        self.pointerTree = tree
        self.budget = budget
        self.results = [LookupResult](repeating: .missing, count: tree.pointerCount)
        self.visitCountsByNode = [UInt8](repeating: 0, count: tree.nodes.count)
    }

    /// Looks up every pointer, in index order.
    ///
    /// All results are ambiguous if the budget runs out.
    static func values(
        at tree: JSONPointerTree,
        in bytes: UnsafeRawBufferPointer,
        within budget: MatchBudget
    ) -> [LookupResult] {
        var scanner = JSONScanner(bytes, tree, budget)
        let isValue = scanner.parseValue(at: 0, depth: 0)
        scanner.skipSpace()
        guard isValue, scanner.position == bytes.count else {
            return Array(repeating: .ambiguous, count: tree.pointerCount)
        }
        scanner.markDuplicatesAmbiguous()
        return scanner.results
    }

    /// Marks results at or below a duplicated key as ambiguous.
    private mutating func markDuplicatesAmbiguous() {
        guard self.visitCountsByNode.contains(where: { $0 > 1 }) else { return }
        for (nodeIndex, node) in self.pointerTree.nodes.enumerated() {
            self.visitCountsByNode[nodeIndex] = max(
                self.visitCountsByNode[nodeIndex],
                self.visitCountsByNode[node.parent] > 1 ? 2 : 0
            )
            if self.visitCountsByNode[nodeIndex] > 1, node.pointerIndex >= 0 {
                self.results[node.pointerIndex] = .ambiguous
            }
        }
    }

    /// Counts a visit to a tree node and returns its index, or -1 for a value outside the tree.
    private mutating func visit(_ nodeIndex: Int?) -> Int {
        guard let nodeIndex else { return -1 }
        self.visitCountsByNode[nodeIndex] = min(2, self.visitCountsByNode[nodeIndex] + 1)
        return nodeIndex
    }

    /// The next byte, or 0 at the end of the input.
    ///
    /// NUL is never valid outside strings.
    private var nextByte: UInt8 { self.position < self.bytes.count ? self.bytes[self.position] : 0 }

    private mutating func skipSpace() {
        while true {
            switch self.nextByte {
            case 0x20, 0x09, 0x0A, 0x0D: self.position += 1
            default: return
            }
        }
    }

    private mutating func consume(_ byte: UInt8) -> Bool {
        guard self.nextByte == byte else { return false }
        self.position += 1
        return true
    }

    /// Parses a value and its leading whitespace.
    ///
    /// Returns false if it is invalid. `nodeIndex` is -1 outside the tree.
    private mutating func parseValue(at nodeIndex: Int, depth: Int) -> Bool {
        guard depth <= Self.maxDepth, self.chargeBudget() else { return false }
        self.skipSpace()
        let start = self.position
        let pointer = nodeIndex < 0 ? -1 : self.pointerTree.nodes[nodeIndex].pointerIndex
        switch self.nextByte {
        case UInt8(ascii: "{"):
            if pointer >= 0 { self.results[pointer] = .container }
            return self.parseObject(at: nodeIndex, depth: depth)
        case UInt8(ascii: "["):
            if pointer >= 0 { self.results[pointer] = .container }
            return self.parseArray(at: nodeIndex, depth: depth)
        case UInt8(ascii: "\""):
            guard let text = self.parseString(keeping: pointer >= 0) else { return false }
            if pointer >= 0 { self.results[pointer] = .string(text.withBytes { Array($0) }) }
            return true
        default:
            guard self.parseLiteral() || self.parseNumber() else { return false }
            if pointer >= 0 {
                let text = UnsafeRawBufferPointer(rebasing: self.bytes[start..<self.position])
                self.results[pointer] = .literal(text)
            }
            return true
        }
    }

    /// Charges newly read bytes to the budget.
    ///
    /// Returns false if it is exhausted.
    private mutating func chargeBudget() -> Bool {
        let count = self.position - self.bytesChargedToBudget
        guard count >= Self.bytesPerBudgetCheck else { return true }
        self.bytesChargedToBudget = self.position
        return self.budget.allows(stepsSinceClockCheck: count)
    }

    private mutating func parseObject(at nodeIndex: Int, depth: Int) -> Bool {
        self.position += 1
        self.skipSpace()
        if self.consume(UInt8(ascii: "}")) { return true }
        let members = nodeIndex < 0 ? nil : self.pointerTree.nodes[nodeIndex].childrenByKey
        repeat {
            self.skipSpace()
            guard self.nextByte == UInt8(ascii: "\""), let name = self.parseString(keeping: members != nil) else {
                return false
            }
            self.skipSpace()
            guard self.consume(UInt8(ascii: ":")) else { return false }
            let member = self.visit(members.flatMap { members in name.withBytes { members.value(of: $0) } })
            guard self.parseValue(at: member, depth: depth + 1) else { return false }
            self.skipSpace()
        } while self.consume(UInt8(ascii: ","))
        return self.consume(UInt8(ascii: "}"))
    }

    private mutating func parseArray(at nodeIndex: Int, depth: Int) -> Bool {
        self.position += 1
        self.skipSpace()
        if self.consume(UInt8(ascii: "]")) { return true }
        let elements = nodeIndex < 0 ? [:] : self.pointerTree.nodes[nodeIndex].childrenByIndex
        var index = 0
        repeat {
            let element = self.visit(elements.isEmpty ? nil : elements[index])
            guard self.parseValue(at: element, depth: depth + 1) else { return false }
            index += 1
            self.skipSpace()
        } while self.consume(UInt8(ascii: ","))
        return self.consume(UInt8(ascii: "]"))
    }

    private mutating func parseLiteral() -> Bool {
        for word in ["true", "false", "null"] as [StaticString] {
            let text = UnsafeRawBufferPointer(word)
            if self.bytes[self.position...].starts(with: text) {
                self.position += text.count
                return true
            }
        }
        return false
    }

    /// Parses `[-] int [frac] [exp]`.
    private mutating func parseNumber() -> Bool {
        _ = self.consume(UInt8(ascii: "-"))
        let startsWithZero = self.nextByte == UInt8(ascii: "0")
        let whole = self.skipDigits()
        guard whole == 1 || (whole > 1 && !startsWithZero) else { return false }
        if self.consume(UInt8(ascii: ".")), self.skipDigits() == 0 { return false }
        if self.consume(UInt8(ascii: "e")) || self.consume(UInt8(ascii: "E")) {
            if !self.consume(UInt8(ascii: "+")) { _ = self.consume(UInt8(ascii: "-")) }
            return self.skipDigits() > 0
        }
        return true
    }

    private mutating func skipDigits() -> Int {
        let start = self.position
        while (0x30...0x39).contains(self.nextByte) { self.position += 1 }
        return self.position - start
    }

    private struct ScannedString {
        /// The raw bytes between the quotes.
        let raw: UnsafeRawBufferPointer
        /// The unescaped bytes; nil if there are no escapes or the string is not needed.
        let unescaped: [UInt8]?

        /// Calls a closure with the decoded text.
        func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            self.unescaped?.withUnsafeBytes(body) ?? body(self.raw)
        }
    }

    /// Parses a string; nil if it is invalid.
    private mutating func parseString(keeping: Bool) -> ScannedString? {
        self.position += 1
        let start = self.position
        var text: [UInt8] = []
        // The start of the bytes not yet copied to `text`.
        var rest = start
        while self.position < self.bytes.count {
            let byte = self.bytes[self.position]
            self.position += 1
            switch byte {
            case UInt8(ascii: "\""):
                let end = self.position - 1
                let hasEscapes = keeping && rest > start
                if hasEscapes { text += self.bytes[rest..<end] }
                let raw = UnsafeRawBufferPointer(rebasing: self.bytes[start..<end])
                return ScannedString(raw: raw, unescaped: hasEscapes ? text : nil)
            case UInt8(ascii: "\\"):
                let end = self.position - 1
                guard let scalar = self.parseEscape() else { return nil }
                if keeping {
                    text += self.bytes[rest..<end]
                    text += scalar.utf8
                }
                rest = self.position
            case 0..<0x20:
                return nil
            default:
                break
            }
        }
        return nil
    }

    /// Parses the escape sequence after a backslash.
    private mutating func parseEscape() -> Unicode.Scalar? {
        let byte = self.nextByte
        self.position += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return Unicode.Scalar(byte)
        case UInt8(ascii: "b"): return "\u{08}"
        case UInt8(ascii: "f"): return "\u{0C}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"): return self.parseUnicodeEscape()
        default: return nil
        }
    }

    /// Parses four hex digits or a surrogate pair.
    ///
    /// A lone surrogate is invalid.
    private mutating func parseUnicodeEscape() -> Unicode.Scalar? {
        guard let unit = self.parseHexCodeUnit() else { return nil }
        guard (0xD800..<0xDC00).contains(unit) else { return Unicode.Scalar(unit) }
        guard self.consume(UInt8(ascii: "\\")), self.consume(UInt8(ascii: "u")), let low = self.parseHexCodeUnit(),
            (0xDC00..<0xE000).contains(low)
        else { return nil }
        return Unicode.Scalar(0x10000 + (unit - 0xD800) << 10 + (low - 0xDC00))
    }

    private mutating func parseHexCodeUnit() -> UInt32? {
        let digits = self.bytes.dropFirst(self.position).prefix(4)
        guard digits.count == 4 else { return nil }
        var value: UInt32 = 0
        for byte in digits {
            guard let digit = FormScanner.hexValue(byte) else { return nil }
            value = value << 4 | UInt32(digit)
        }
        self.position += 4
        return value
    }
}
