/// Evaluates many JSON pointers in one strict pass over a document (RFC 8259), without building a tree of values.
///
/// The whole document is validated so that parsers cannot disagree on where it ends. A duplicate key on a pointer's
/// path makes its value ambiguous, because some parsers use the first and others the last.
struct JSONScanner {
    /// The value that a JSON pointer refers to in the document.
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

    private var tokenizer: JSONTokenizer
    private let pointerTree: JSONPointerTree
    private let budget: RuleMatchingCPUBudget
    /// The number of input bytes already counted against the CPU time budget.
    private var bytesChargedToBudget = 0
    /// The value found for each JSON pointer.
    private var resultsByPointerIndex: [LookupResult]
    /// How often each node of the JSON pointer tree was visited, to detect duplicate object keys.
    private var visitCountsByPointerNode: [UInt8]

    private init(_ bytes: UnsafeRawBufferPointer, _ tree: JSONPointerTree, _ budget: RuleMatchingCPUBudget) {
        self.tokenizer = JSONTokenizer(bytes: bytes)
        self.pointerTree = tree
        self.budget = budget
        self.resultsByPointerIndex = [LookupResult](repeating: .missing, count: tree.pointerCount)
        self.visitCountsByPointerNode = [UInt8](repeating: 0, count: tree.nodes.count)
    }

    /// Looks up every JSON pointer, and returns the results by pointer index.
    ///
    /// All results are ambiguous if the request's CPU budget runs out.
    static func lookUpPointers(
        _ tree: JSONPointerTree,
        in json: UnsafeRawBufferPointer,
        within budget: RuleMatchingCPUBudget
    ) -> [LookupResult] {
        var scanner = JSONScanner(json, tree, budget)
        let isValue = scanner.parseValue(at: 0, depth: 0)
        scanner.tokenizer.skipWhitespace()
        guard isValue, scanner.tokenizer.position == json.count else {
            return Array(repeating: .ambiguous, count: tree.pointerCount)
        }
        scanner.markDuplicateKeysAmbiguous()
        return scanner.resultsByPointerIndex
    }

    /// Marks results at or below a duplicated key as ambiguous.
    private mutating func markDuplicateKeysAmbiguous() {
        guard self.visitCountsByPointerNode.contains(where: { $0 > 1 }) else { return }
        for (nodeIndex, node) in self.pointerTree.nodes.enumerated() {
            self.visitCountsByPointerNode[nodeIndex] = max(
                self.visitCountsByPointerNode[nodeIndex],
                self.visitCountsByPointerNode[node.parent] > 1 ? 2 : 0
            )
            if self.visitCountsByPointerNode[nodeIndex] > 1, node.pointerIndex >= 0 {
                self.resultsByPointerIndex[node.pointerIndex] = .ambiguous
            }
        }
    }

    /// Counts an occurrence of a JSON pointer's key, to detect duplicates.
    ///
    /// Returns the key's node index, or -1 if no pointer uses the key.
    private mutating func recordKeyOccurrence(_ nodeIndex: Int?) -> Int {
        guard let nodeIndex else { return -1 }
        self.visitCountsByPointerNode[nodeIndex] = min(2, self.visitCountsByPointerNode[nodeIndex] + 1)
        return nodeIndex
    }

    /// Parses a JSON value and its leading whitespace, returning false if it is invalid.
    ///
    /// `nodeIndex` is the value's node in the JSON pointer tree, or -1 if no pointer passes through it.
    private mutating func parseValue(at nodeIndex: Int, depth: Int) -> Bool {
        guard depth <= Self.maxDepth, self.tryChargeCPUBudget() else { return false }
        self.tokenizer.skipWhitespace()
        let start = self.tokenizer.position
        let pointer = nodeIndex < 0 ? -1 : self.pointerTree.nodes[nodeIndex].pointerIndex
        switch self.tokenizer.nextByte {
        case UInt8(ascii: "{"):
            if pointer >= 0 { self.resultsByPointerIndex[pointer] = .container }
            return self.parseObject(at: nodeIndex, depth: depth)
        case UInt8(ascii: "["):
            if pointer >= 0 { self.resultsByPointerIndex[pointer] = .container }
            return self.parseArray(at: nodeIndex, depth: depth)
        case UInt8(ascii: "\""):
            guard let text = self.tokenizer.parseString(unescaping: pointer >= 0) else { return false }
            if pointer >= 0 { self.resultsByPointerIndex[pointer] = .string(text.withBytes { Array($0) }) }
            return true
        default:
            guard self.tokenizer.parseLiteral() || self.tokenizer.parseNumber() else { return false }
            if pointer >= 0 {
                let text = UnsafeRawBufferPointer(rebasing: self.tokenizer.bytes[start..<self.tokenizer.position])
                self.resultsByPointerIndex[pointer] = .literal(text)
            }
            return true
        }
    }

    /// Charges the newly scanned bytes to the request's CPU budget.
    ///
    /// Returns false if the budget is exhausted.
    private mutating func tryChargeCPUBudget() -> Bool {
        let count = self.tokenizer.position - self.bytesChargedToBudget
        guard count >= Self.bytesPerBudgetCheck else { return true }
        self.bytesChargedToBudget = self.tokenizer.position
        return self.budget.tryChargeSteps(count)
    }

    private mutating func parseObject(at nodeIndex: Int, depth: Int) -> Bool {
        self.tokenizer.position += 1
        self.tokenizer.skipWhitespace()
        if self.tokenizer.consume(UInt8(ascii: "}")) { return true }
        let members = nodeIndex < 0 ? nil : self.pointerTree.nodes[nodeIndex].childrenByKey
        repeat {
            self.tokenizer.skipWhitespace()
            guard self.tokenizer.nextByte == UInt8(ascii: "\""),
                let name = self.tokenizer.parseString(unescaping: members != nil)
            else {
                return false
            }
            self.tokenizer.skipWhitespace()
            guard self.tokenizer.consume(UInt8(ascii: ":")) else { return false }
            let member = self.recordKeyOccurrence(
                members.flatMap { members in name.withBytes { members.value(of: $0) } }
            )
            guard self.parseValue(at: member, depth: depth + 1) else { return false }
            self.tokenizer.skipWhitespace()
        } while self.tokenizer.consume(UInt8(ascii: ","))
        return self.tokenizer.consume(UInt8(ascii: "}"))
    }

    private mutating func parseArray(at nodeIndex: Int, depth: Int) -> Bool {
        self.tokenizer.position += 1
        self.tokenizer.skipWhitespace()
        if self.tokenizer.consume(UInt8(ascii: "]")) { return true }
        let elements = nodeIndex < 0 ? [:] : self.pointerTree.nodes[nodeIndex].childrenByIndex
        var index = 0
        repeat {
            let element = self.recordKeyOccurrence(elements.isEmpty ? nil : elements[index])
            guard self.parseValue(at: element, depth: depth + 1) else { return false }
            index += 1
            self.tokenizer.skipWhitespace()
        } while self.tokenizer.consume(UInt8(ascii: ","))
        return self.tokenizer.consume(UInt8(ascii: "]"))
    }
}
