import CPCRE2
import Synchronization

/// A PCRE2 expression that must match a whole value, or any part of it, compiled once and used by all event loops.
///
/// PCRE2 rather than Swift's `Regex`: it works on bytes, is compiled to machine code where the system allows it, and its
/// match limit bounds what a hostile value can cost.
package final class RegularExpression: @unchecked Sendable {
    /// Steps of one match at most.
    ///
    /// PCRE2's default is 10 million, about 0.1 s: too long for an event loop.
    private static let matchLimit: UInt32 = 50_000
    private static let givenUp = Atomic<Int>(0)
    /// How many values were given up since the process began, since matching them was too costly.
    package static var givenUpCount: Int { givenUp.load(ordering: .relaxed) }

    private let searches: Bool
    /// See ``LiteralBeginning``.
    private let beginning: [UInt8]
    // Both are only read after `init`, which PCRE2 allows from any thread.
    private let code: OpaquePointer
    private let context: OpaquePointer

    /// An expression that cannot be used.
    package struct Failure: Error, CustomStringConvertible {
        /// PCRE2's words and the offset in the pattern.
        package let description: String
    }

    /// Compiles a pattern.
    ///
    /// - Parameters:
    ///   - pattern: A PCRE2 expression.
    ///   - searches: Whether it may match any part of a value; else it must match the whole.
    /// - Throws: ``Failure`` for a pattern that PCRE2 refuses.
    package init(_ pattern: String, searches: Bool = false) throws {
        var errorCode: CInt = 0
        var errorOffset = 0
        let whole = UInt32(PCRE2_ANCHORED) | UInt32(PCRE2_ENDANCHORED)
        // Where the whole value has to match, a dot matches a line's end too: `/admin/.*` is meant for all below.
        let all = whole | UInt32(PCRE2_DOTALL)
        let options = UInt32(PCRE2_DOLLAR_ENDONLY) | (searches ? UInt32(PCRE2_USE_OFFSET_LIMIT) : all)
        var pattern = pattern
        let compiled = pattern.withUTF8 {
            pcre2_compile_8($0.baseAddress, $0.count, options, &errorCode, &errorOffset, nil)
        }
        guard let compiled, let context = pcre2_match_context_create_8(nil) else {
            throw Failure(description: "\(Self.message(errorCode)) at offset \(errorOffset)")
        }
        // Where memory may not be made executable this fails, and PCRE2 interprets the expression.
        _ = pcre2_jit_compile_8(compiled, UInt32(PCRE2_JIT_COMPLETE))
        pcre2_set_match_limit_8(context, Self.matchLimit)
        pcre2_set_depth_limit_8(context, Self.matchLimit)
        self.searches = searches
        self.beginning = LiteralBeginning.bytes(of: pattern, searches: searches)
        self.code = compiled
        self.context = context
    }

    deinit {
        pcre2_code_free_8(self.code)
        pcre2_match_context_free_8(self.context)
    }

    /// What is wrong with a pattern; nil when it can be used.
    package static func validate(_ pattern: String) -> String? {
        do {
            _ = try RegularExpression(pattern)
            return nil
        } catch {
            return "\(error)"
        }
    }

    /// Whether `value` matches; nil, which is counted, where it would cost too much to tell.
    package func matches(_ value: UnsafeRawBufferPointer, within budget: ScanBudget) -> Bool? {
        guard self.beginning.isPrefix(of: value) else { return false }
        let result = withUnsafePointer(to: UInt8(0)) { placeholder in
            // PCRE2 wants a pointer for an empty subject too.
            let start = value.baseAddress?.assumingMemoryBound(to: UInt8.self) ?? placeholder
            let subject = UnsafeBufferPointer(start: start, count: value.count)
            return self.searches ? self.finds(subject, budget) : self.matchesAll(subject, budget)
        }
        if result == nil { Self.givenUp.add(1, ordering: .relaxed) }
        return result
    }

    /// Whether the whole value matches.
    private func matchesAll(_ subject: UnsafeBufferPointer<UInt8>, _ budget: ScanBudget) -> Bool? {
        guard budget.allowsMatch(), let data = pcre2_match_data_create_8(1, nil) else { return nil }
        defer { pcre2_match_data_free_8(data) }
        return switch Self.match(self.code, subject, from: 0, data, self.context) {
        case 0...: true
        case PCRE2_ERROR_NOMATCH: false
        // Too costly, or no valid UTF-8 where the expression asks for that.
        default: nil
        }
    }

    /// Whether any part of the value matches.
    private func finds(_ subject: UnsafeBufferPointer<UInt8>, _ budget: ScanBudget) -> Bool? {
        if subject.count < ExpressionSearch.windowMax {
            guard budget.allowsSearch(from: subject.count + 1) else { return nil }
            if let isFound = budget.shortSearch.finds(self.code, in: subject) { return isFound }
        }
        guard budget.allowsMatch(), let data = pcre2_match_data_create_8(1, nil) else { return nil }
        defer { pcre2_match_data_free_8(data) }
        guard let context = pcre2_match_context_copy_8(self.context) else { return nil }
        defer { pcre2_match_context_free_8(context) }
        var search = ExpressionSearch(code: self.code, context: context, data: data, subject: subject, budget: budget)
        let isFound = search.run()
        return search.isGivenUp && !isFound ? nil : isFound
    }

    /// Where the whole match lies in a value, and then what each group matched, empty for one that took no part; nothing for a value
    /// that does not match.
    func groups(_ value: [UInt8]) -> [Range<Int>] {
        guard let data = pcre2_match_data_create_from_pattern_8(self.code, nil) else { return [] }
        defer { pcre2_match_data_free_8(data) }
        return value.withUnsafeBufferPointer { subject in
            guard Self.match(self.code, subject, from: 0, data, self.context) > 0,
                let places = pcre2_get_ovector_pointer_8(data)
            else { return [] }
            return (0..<Int(pcre2_get_ovector_count_8(data))).map { group in
                let (start, end) = (places[2 * group], places[2 * group + 1])
                // Both are PCRE2_UNSET, which Swift reads as -1, for a group that took no part. One may end before it begins (\K).
                return start >= 0 && start <= end && end <= value.count ? start..<end : 0..<0
            }
        }
    }

    /// One call of PCRE2; its result, which is negative where nothing matches.
    static func match(
        _ code: OpaquePointer,
        _ subject: UnsafeBufferPointer<UInt8>,
        from start: Int,
        _ data: OpaquePointer,
        _ context: OpaquePointer
    ) -> CInt {
        let result = pcre2_match_8(code, subject.baseAddress, subject.count, start, 0, data, context)
        guard result == PCRE2_ERROR_JIT_STACKLIMIT else { return result }
        // A long value: the interpreter keeps its stack on the heap.
        return pcre2_match_8(code, subject.baseAddress, subject.count, start, UInt32(PCRE2_NO_JIT), data, context)
    }

    private static func message(_ code: CInt) -> String {
        var text = [UInt8](repeating: 0, count: 256)
        let length = pcre2_get_error_message_8(code, &text, text.count)
        return length > 0 ? String(decoding: text.prefix(Int(length)), as: UTF8.self) : "error \(code)"
    }
}

extension RegularExpression {
    private struct Known {
        /// By the bytes of their patterns.
        var expressions: [[UInt8]: RegularExpression] = [:]
        /// At this number those are forgotten that nobody uses any more.
        var countMax = 0
    }

    private static let known = Mutex(Known())

    /// The expression that matches whole values by a pattern; the same object as long as somebody uses it.
    ///
    /// A reload builds all routes anew, and compiling would take most of its time.
    static func shared(_ pattern: String) throws -> RegularExpression {
        let key = Array(pattern.utf8)
        if let expression = self.known.withLock({ $0.expressions[key] }) { return expression }
        let expression = try RegularExpression(pattern)
        self.known.withLock { known in
            if known.expressions.count >= known.countMax {
                for key in Array(known.expressions.keys) where isKnownUniquelyReferenced(&known.expressions[key]) {
                    known.expressions[key] = nil
                }
                known.countMax = 2 * known.expressions.count + 16
            }
            known.expressions[key] = expression
        }
        return expression
    }
}
