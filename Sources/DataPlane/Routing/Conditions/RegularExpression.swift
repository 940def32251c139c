import ApusConfiguration
import CPCRE2
import Synchronization

/// A PCRE2 regex, anchored or unanchored, compiled once and shared by all event loops.
///
/// Unlike Swift's `Regex`, PCRE2 works on bytes, uses JIT where the system allows it, and has a match limit that bounds
/// the cost of hostile input.
package final class RegularExpression: @unchecked Sendable {
    /// The step limit for one match.
    ///
    /// PCRE2's default of 10 million takes about 0.1 s, too long for an event loop.
    private static let maxStepsPerMatch: UInt32 = 50_000
    private static let abortedMatches = Atomic<Int>(0)
    /// The number of matches aborted as too expensive since the process started.
    package static var abortedMatchCount: Int { abortedMatches.load(ordering: .relaxed) }

    private let isUnanchored: Bool
    /// The literal bytes that every match starts with, compared before running the regex (see ``RegexLiteralPrefix``).
    private let literalPrefix: [UInt8]
    // The compiled pattern and match context are read-only after `init`, so PCRE2 allows their use from any thread.
    private let compiledPattern: OpaquePointer
    private let matchContext: OpaquePointer

    /// A regex compilation error.
    package struct Failure: Error, CustomStringConvertible {
        /// PCRE2's error message and the offset in the pattern.
        package let description: String
    }

    /// Compiles a pattern.
    ///
    /// - Parameters:
    ///   - pattern: A PCRE2 pattern.
    ///   - isUnanchored: Whether it may match any part of a value instead of the whole.
    /// - Throws: ``Failure`` if the pattern is invalid.
    package init(_ pattern: String, isUnanchored: Bool = false) throws {
        var errorCode: CInt = 0
        var errorOffset = 0
        let whole = UInt32(PCRE2_ANCHORED) | UInt32(PCRE2_ENDANCHORED)
        // In whole-value matches a dot also matches newlines, so that `/admin/.*` covers every path under it.
        let all = whole | UInt32(PCRE2_DOTALL)
        let options = UInt32(PCRE2_DOLLAR_ENDONLY) | (isUnanchored ? UInt32(PCRE2_USE_OFFSET_LIMIT) : all)
        let compiled: OpaquePointer? = PCRE2Compiler.compile(
            pattern,
            options: options,
            errorCode: &errorCode,
            errorOffset: &errorOffset
        )
        guard let compiled, let context = pcre2_match_context_create_8(nil) else {
            throw Failure(description: "\(Self.errorMessage(errorCode)) at offset \(errorOffset)")
        }
        // JIT compilation fails where executable memory is forbidden; PCRE2 then uses its interpreter.
        _ = pcre2_jit_compile_8(compiled, UInt32(PCRE2_JIT_COMPLETE))
        pcre2_set_match_limit_8(context, Self.maxStepsPerMatch)
        pcre2_set_depth_limit_8(context, Self.maxStepsPerMatch)
        self.isUnanchored = isUnanchored
        self.literalPrefix = RegexLiteralPrefix.extract(from: pattern, isUnanchored: isUnanchored)
        self.compiledPattern = compiled
        self.matchContext = context
    }

    deinit {
        pcre2_code_free_8(self.compiledPattern)
        pcre2_match_context_free_8(self.matchContext)
    }

    /// Returns the compilation error for a pattern, or nil if it is valid.
    package static func compilationError(for pattern: String) -> String? {
        do {
            _ = try RegularExpression(pattern)
            return nil
        } catch {
            return "\(error)"
        }
    }

    /// Whether `value` matches.
    ///
    /// Returns nil and counts an aborted match if the cost limit is exceeded.
    package func matches(_ value: UnsafeRawBufferPointer, within budget: RuleMatchingCPUBudget) -> Bool? {
        guard self.literalPrefix.isPrefix(of: value) else { return false }
        let result = withUnsafePointer(to: UInt8(0)) { placeholder in
            // PCRE2 needs a non-null pointer even for an empty subject.
            let start = value.baseAddress?.assumingMemoryBound(to: UInt8.self) ?? placeholder
            let subject = UnsafeBufferPointer(start: start, count: value.count)
            return self.isUnanchored ? self.matchesAnywhere(subject, budget) : self.matchesWhole(subject, budget)
        }
        if result == nil { Self.abortedMatches.add(1, ordering: .relaxed) }
        return result
    }

    /// Whether the whole value matches.
    private func matchesWhole(_ subject: UnsafeBufferPointer<UInt8>, _ budget: RuleMatchingCPUBudget) -> Bool? {
        guard budget.tryChargeRegexMatch(), let matchData = pcre2_match_data_create_8(1, nil) else { return nil }
        defer { pcre2_match_data_free_8(matchData) }
        return switch Self.match(self.compiledPattern, subject, from: 0, matchData, self.matchContext) {
        case 0...: true
        case PCRE2_ERROR_NOMATCH: false
        // A limit was exceeded, or the value is invalid UTF-8 in UTF-8 mode.
        default: nil
        }
    }

    /// Whether any part of the value matches.
    private func matchesAnywhere(_ subject: UnsafeBufferPointer<UInt8>, _ budget: RuleMatchingCPUBudget) -> Bool? {
        if subject.count < CostBoundedLongRegexSearch.maxOffsetsPerWindow {
            guard budget.tryChargeRegexSearch(startOffsetCount: subject.count + 1) else { return nil }
            if let isFound = budget.regexSearchForShortValues.matchesAnywhere(self.compiledPattern, in: subject) {
                return isFound
            }
        }
        guard budget.tryChargeRegexMatch(), let matchData = pcre2_match_data_create_8(1, nil) else { return nil }
        defer { pcre2_match_data_free_8(matchData) }
        guard let context = pcre2_match_context_copy_8(self.matchContext) else { return nil }
        defer { pcre2_match_context_free_8(context) }
        var search = CostBoundedLongRegexSearch(
            compiledPattern: self.compiledPattern,
            matchContext: context,
            matchData: matchData,
            subject: subject,
            budget: budget
        )
        let isFound = search.matchesAnywhere()
        return search.wasAborted && !isFound ? nil : isFound
    }

    /// The ranges of the whole match and of each capture group; an empty array if there is no match.
    ///
    /// Unmatched groups get empty ranges.
    func captureRanges(_ value: [UInt8]) -> [Range<Int>] {
        guard let matchData = pcre2_match_data_create_from_pattern_8(self.compiledPattern, nil) else { return [] }
        defer { pcre2_match_data_free_8(matchData) }
        return value.withUnsafeBufferPointer { subject in
            guard Self.match(self.compiledPattern, subject, from: 0, matchData, self.matchContext) > 0,
                let offsets = pcre2_get_ovector_pointer_8(matchData)
            else { return [] }
            return (0..<Int(pcre2_get_ovector_count_8(matchData))).map { group in
                let (start, end) = (offsets[2 * group], offsets[2 * group + 1])
                // Unmatched groups are PCRE2_UNSET, which Swift reads as -1. With \K, the end may precede the start.
                return start >= 0 && start <= end && end <= value.count ? start..<end : 0..<0
            }
        }
    }

    /// Calls `pcre2_match` and returns its result, which is negative if nothing matches.
    static func match(
        _ compiledPattern: OpaquePointer,
        _ subject: UnsafeBufferPointer<UInt8>,
        from startOffset: Int,
        _ matchData: OpaquePointer,
        _ matchContext: OpaquePointer
    ) -> CInt {
        let result = pcre2_match_8(
            compiledPattern,
            subject.baseAddress,
            subject.count,
            startOffset,
            0,
            matchData,
            matchContext
        )
        guard result == PCRE2_ERROR_JIT_STACKLIMIT else { return result }
        // The JIT stack overflowed on a long value. Retry with the interpreter, which uses the heap.
        return pcre2_match_8(
            compiledPattern,
            subject.baseAddress,
            subject.count,
            startOffset,
            UInt32(PCRE2_NO_JIT),
            matchData,
            matchContext
        )
    }

    private static func errorMessage(_ code: CInt) -> String {
        var text = [UInt8](repeating: 0, count: 256)
        let length = pcre2_get_error_message_8(code, &text, text.count)
        return length > 0 ? String(decoding: text.prefix(Int(length)), as: UTF8.self) : "error \(code)"
    }
}

extension RegularExpression {
    private struct Cache {
        /// Compiled regexes, keyed by pattern.
        var regexesByPattern: [[UInt8]: RegularExpression] = [:]
        /// The number of cached regexes at which unused ones are evicted.
        var evictionThreshold = 0
    }

    private static let cache = Mutex(Cache())

    /// Returns the cached whole-value regex for a pattern, compiling it if necessary.
    ///
    /// A reload rebuilds all routes, and recompiling would dominate its time.
    static func cached(_ pattern: String) throws -> RegularExpression {
        let key = Array(pattern.utf8)
        if let regex = self.cache.withLock({ $0.regexesByPattern[key] }) { return regex }
        let regex = try RegularExpression(pattern)
        self.cache.withLock { cache in
            if cache.regexesByPattern.count >= cache.evictionThreshold {
                for key in Array(cache.regexesByPattern.keys)
                where isKnownUniquelyReferenced(&cache.regexesByPattern[key]) {
                    cache.regexesByPattern[key] = nil
                }
                cache.evictionThreshold = 2 * cache.regexesByPattern.count + 16
            }
            cache.regexesByPattern[key] = regex
        }
        return regex
    }
}
