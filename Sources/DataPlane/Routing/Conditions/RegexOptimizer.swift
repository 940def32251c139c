/// Rewrites long lists of alternatives, such as `ant|ape|bee`, as trees, such as `a(?:nt|pe)|bee`.
///
/// PCRE2 tries each alternative at each position of a value. Without its JIT, 250 names take over 50 ms for a 32 KiB
/// header. It also scans a run again from each of its bytes, so a repetition that may begin anywhere is shortened: a
/// search for `\w+@` becomes one for `\w@`. The rewritten regex matches the same values, but has no capture groups.
struct RegexOptimizer {
    /// A character, class or group with its quantifier.
    private typealias Term = [UInt8]
    private typealias Alternative = ArraySlice<Term>

    /// Syntax that the optimizer does not know, or whose meaning depends on captures or the order of alternatives.
    private struct UnsupportedSyntax: Error {}

    /// The number of alternatives from which a regex is rewritten.
    private static let minListLength: Int = 16
    /// The number of alternatives from which a list is split by its first terms.
    private static let minBranchCount: Int = 4
    /// The number of branches that one lookahead can skip.
    private static let branchesPerLookahead: Int = 6
    /// The nesting limit, both for the groups of the original and for the levels of a tree.
    private static let maxDepth: Int = 16

    private var remaining: ArraySlice<UInt8>
    private let mayShorten: Bool
    /// Whether `.*` matches any bytes, as it does in a match of a whole value unless an option is turned off.
    private var dotMatchesAll: Bool
    private var shortenedCount: Int = 0

    /// Returns a faster equivalent of a valid regex, or nil if there is nothing to gain or it has unsupported syntax.
    static func optimized(_ pattern: String, isUnanchored: Bool = false) -> String? {
        let isLongList: Bool = pattern.utf8.count(where: { $0 == UInt8(ascii: "|") }) + 1 >= Self.minListLength
        for mayShorten in [true, false] {
            var optimizer: Self = Self(
                remaining: Array(pattern.utf8)[...],
                mayShorten: mayShorten,
                dotMatchesAll: !isUnanchored
            )
            guard let result = try? optimizer.readList(depth: 0, beginsAnywhere: isUnanchored) else { continue }
            return isLongList || optimizer.shortenedCount > 0 ? String(validating: result, as: UTF8.self) : nil
        }
        return nil
    }

    // MARK: Reading

    /// Reads and rewrites the alternatives up to the end of the current group.
    private mutating func readList(depth: Int, beginsAnywhere: Bool) throws -> [UInt8] {
        guard depth < Self.maxDepth else { throw UnsupportedSyntax() }
        let options: [UInt8] = self.readOptions(endingWith: ")") ?? []
        var alternatives: [Alternative] = [[]]
        var nextBeginsAnywhere: Bool = beginsAnywhere
        while !self.remaining.isEmpty, !self.skip(")") {
            if self.skip("|") {
                alternatives.append([])
                nextBeginsAnywhere = beginsAnywhere
                continue
            }
            let term: Term = try self.readTerm(depth: depth, beginsAnywhere: nextBeginsAnywhere && self.mayShorten)
            guard !term.isEmpty else { continue }
            alternatives[alternatives.count - 1].append(term)
            nextBeginsAnywhere = self.dotMatchesAll && [".*", ".*?"].contains { term.elementsEqual($0.utf8) }
        }
        return options + Self.tree(of: alternatives, depth: 0)
    }

    /// Reads a term, which is empty if it can be left out.
    private mutating func readTerm(depth: Int, beginsAnywhere: Bool) throws -> Term {
        let shortenedBefore: Int = self.shortenedCount
        let isGroup: Bool = self.remaining.first == UInt8(ascii: "(")
        let atom: [UInt8] =
            isGroup ? try self.readGroup(depth: depth, beginsAnywhere: beginsAnywhere) : try self.readAtom()
        var quantifier: [UInt8] = self.read(while: "?*+")
        if quantifier.isEmpty, self.skip("{") {
            let bounds: [UInt8] = self.read(while: "0123456789,")
            guard bounds.first.map(Self.isAlphanumeric) == true, bounds.count(where: { $0 == UInt8(ascii: ",") }) < 2,
                self.skip("}")
            else { throw UnsupportedSyntax() }
            quantifier = Array("{".utf8) + bounds + Array("}".utf8) + self.read(while: "?+")
        }
        // A possessive group keeps the first alternative that matches.
        if isGroup, quantifier.count > 1, quantifier.last == UInt8(ascii: "+") { throw UnsupportedSyntax() }
        guard beginsAnywhere, !quantifier.isEmpty else { return atom + quantifier }
        // Only the first repetition of a group may begin anywhere.
        guard self.shortenedCount == shortenedBefore else { throw UnsupportedSyntax() }
        guard !isGroup, ["+", "+?", "*", "*?"].contains(where: { quantifier.elementsEqual($0.utf8) }) else {
            return atom + quantifier
        }
        self.shortenedCount += 1
        return quantifier.first == UInt8(ascii: "+") ? atom : []
    }

    private mutating func readGroup(depth: Int, beginsAnywhere: Bool) throws -> [UInt8] {
        var opening: [UInt8] = Array("(?:".utf8)
        if let options = self.readOptions(endingWith: ":") {
            opening = options
        } else if let lookahead = ["(?=", "(?!"].first(where: { self.skip($0) }) {
            return try Array(lookahead.utf8) + self.readList(depth: depth + 1, beginsAnywhere: false) + ")".utf8
        } else {
            // Any other kind of group continues with `?` or `*`, which is not an atom.
            self.remaining.removeFirst()
        }
        return try opening + self.readList(depth: depth + 1, beginsAnywhere: beginsAnywhere) + ")".utf8
    }

    private mutating func readAtom() throws -> [UInt8] {
        guard let first = self.remaining.popFirst(), !"?*+{".utf8.contains(first) else { throw UnsupportedSyntax() }
        if first == UInt8(ascii: "\\") { return try self.readEscape() }
        guard first == UInt8(ascii: "[") else { return [first] }
        var atom: [UInt8] = [first]
        for literal in ["^", "]"] where self.skip(literal) { atom += literal.utf8 }
        while !self.skip("]") {
            guard let byte = self.remaining.popFirst(), byte != first else { throw UnsupportedSyntax() }
            atom += byte == UInt8(ascii: "\\") ? try self.readEscape() : [byte]
        }
        return atom + "]".utf8
    }

    private mutating func readEscape() throws -> [UInt8] {
        guard let byte = self.remaining.popFirst(), !Self.isAlphanumeric(byte) || "AbBdDnrsStwWzZ".utf8.contains(byte)
        else { throw UnsupportedSyntax() }
        return [UInt8(ascii: "\\"), byte]
    }

    /// Reads an option setting, such as `(?i)`, or the start of a group with options, such as `(?i:`.
    private mutating func readOptions(endingWith end: String) -> [UInt8]? {
        let start: ArraySlice<UInt8> = self.remaining
        if self.skip("(?") {
            if self.read(while: "ims-").contains(UInt8(ascii: "-")) { self.dotMatchesAll = false }
            if self.skip(end) { return Array(start[..<self.remaining.startIndex]) }
        }
        self.remaining = start
        return nil
    }

    private mutating func read(while characters: String) -> [UInt8] {
        let bytes: [UInt8] = Array(self.remaining.prefix(while: characters.utf8.contains))
        self.remaining.removeFirst(bytes.count)
        return bytes
    }

    private mutating func skip(_ text: String) -> Bool {
        guard self.remaining.starts(with: text.utf8) else { return false }
        self.remaining.removeFirst(text.utf8.count)
        return true
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        byte &- UInt8(ascii: "0") < 10 || (byte | 0x20) &- UInt8(ascii: "a") < 26
    }

    // MARK: Writing

    private static func tree(of alternatives: [Alternative], depth: Int) -> [UInt8] {
        guard alternatives.count >= Self.minBranchCount, depth < Self.maxDepth else {
            return Self.list(alternatives.map { Array($0.joined()) })
        }
        var (literals, others): ([(first: UInt8, branch: [UInt8])], [[UInt8]]) = ([], [])
        let groups: [Term: [Alternative]] = Dictionary(grouping: alternatives) { Self.start(of: $0) }
        for (start, group) in groups.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            let branch: [UInt8] = Self.branch(of: group, depth: depth)
            if start.count == 1, Self.isAlphanumeric(start[0]) {
                literals.append((start[0], branch))
            } else {
                others.append(branch)
            }
        }
        guard literals.count > 2 * Self.branchesPerLookahead else { return Self.list(literals.map(\.branch) + others) }
        let guarded: [[UInt8]] = stride(from: 0, to: literals.count, by: Self.branchesPerLookahead).map { start in
            let part: [(first: UInt8, branch: [UInt8])] = Array(literals[start...].prefix(Self.branchesPerLookahead))
            let lookahead: [UInt8] = Array("(?=[".utf8) + part.map(\.first) + Array("])".utf8)
            return lookahead + Self.group(Self.list(part.map(\.branch)))
        }
        return Self.list(guarded + others)
    }

    /// Joins alternatives that have the same first term, and writes their common terms once.
    private static func branch(of alternatives: [Alternative], depth: Int) -> [UInt8] {
        var (common, rests): ([UInt8], [Alternative]) = ([], alternatives)
        while let term = rests[0].first, rests.allSatisfy({ $0.first == term }) {
            common += term
            rests = rests.map { $0.dropFirst() }
        }
        return rests.allSatisfy(\.isEmpty) ? common : common + Self.group(Self.tree(of: rests, depth: depth + 1))
    }

    private static func start(of alternative: Alternative) -> Term { alternative.first ?? [] }

    private static func list(_ alternatives: [[UInt8]]) -> [UInt8] { Array(alternatives.joined(separator: "|".utf8)) }

    private static func group(_ list: [UInt8]) -> [UInt8] { Array("(?:".utf8) + list + Array(")".utf8) }
}
