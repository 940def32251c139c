import ApusConfiguration
import CPCRE2

/// A compiled PCRE2 pattern with its cost limits.
///
/// It is read-only after `init`, so PCRE2 allows its use from any thread.
final class CompiledRegex: @unchecked Sendable {
    /// The step limit for the first attempt at a match, which is not timed.
    ///
    /// PCRE2's default of 10 million takes about 0.1 s, too long for an event loop.
    private static let initialStepLimit: Int = 50_000
    /// The most that the step limit grows between attempts, since later steps may be slower than those measured.
    private static let maxStepLimitGrowth: Int = 16
    /// The memory that the interpreter may use for backtracking; a repeated group takes about 300 bytes per repetition.
    private static let maxHeapKibibytes: UInt32 = 16 << 10

    let code: OpaquePointer
    let matchContext: OpaquePointer
    private let patternLength: Int
    private let isInterpreted: Bool

    /// Compiles a pattern with PCRE2's option flags.
    ///
    /// - Throws: ``RegularExpression/Failure`` if the pattern is invalid.
    init(_ pattern: String, options: UInt32, usesJIT: Bool) throws {
        var (errorCode, errorOffset): (CInt, Int) = (0, 0)
        let code: OpaquePointer? = PCRE2Compiler.compile(
            pattern,
            options: options,
            errorCode: &errorCode,
            errorOffset: &errorOffset
        )
        guard let code, let context = pcre2_match_context_create_8(nil) else {
            throw RegularExpression.Failure(description: "\(Self.errorMessage(errorCode)) at offset \(errorOffset)")
        }
        // JIT compilation fails where executable memory is forbidden, as in the packaged service.
        self.isInterpreted = !usesJIT || pcre2_jit_compile_8(code, UInt32(PCRE2_JIT_COMPLETE)) != 0
        pcre2_set_match_limit_8(context, UInt32(Self.initialStepLimit))
        pcre2_set_heap_limit_8(context, Self.maxHeapKibibytes)
        (self.code, self.matchContext, self.patternLength) = (code, context, pattern.utf8.count)
    }

    deinit {
        pcre2_code_free_8(self.code)
        pcre2_match_context_free_8(self.matchContext)
    }

    /// Matches a whole value; nil if a limit is exceeded, or if the value is invalid UTF-8 in UTF-8 mode.
    func matchesWhole(
        _ subject: UnsafeBufferPointer<UInt8>,
        _ matchData: OpaquePointer,
        _ budget: RuleMatchingCPUBudget
    ) -> Bool? {
        var result: CInt = self.match(subject, from: 0, matchData, self.matchContext)
        if result == PCRE2_ERROR_MATCHLIMIT { result = self.retryWithMoreSteps(subject, matchData, budget) }
        return result < PCRE2_ERROR_NOMATCH ? nil : result >= 0
    }

    /// Repeats a match with higher step limits, as far as the value's length justifies and the CPU budget allows.
    private func retryWithMoreSteps(
        _ subject: UnsafeBufferPointer<UInt8>,
        _ matchData: OpaquePointer,
        _ budget: RuleMatchingCPUBudget
    ) -> CInt {
        // Any part of the pattern may be tried at each byte. The interpreter also counts each byte that a `.*` gives
        // back, which the JIT does not.
        let maxSteps: Int = subject.count * (self.patternLength + (self.isInterpreted ? subject.count : 0))
        var (previous, limit): (Int, Int) = (Self.initialStepLimit, min(maxSteps, 2 * Self.initialStepLimit))
        guard let context = pcre2_match_context_copy_8(self.matchContext) else { return PCRE2_ERROR_NOMEMORY }
        defer { pcre2_match_context_free_8(context) }
        budget.checkCPUTimeLimit()
        while limit > previous, !budget.isExhausted {
            let start: Int64 = budget.usedNanoseconds
            pcre2_set_match_limit_8(context, UInt32(clamping: limit))
            let result: CInt = self.match(subject, from: 0, matchData, context)
            budget.checkCPUTimeLimit()
            guard result == PCRE2_ERROR_MATCHLIMIT else { return result }
            let used: Int64 = budget.usedNanoseconds
            let affordable: Int =
                limit * Int(RuleMatchingCPUBudget.maxCPUNanoseconds - used) / max(1, Int(used - start))
            (previous, limit) = (limit, min(maxSteps, affordable, limit * Self.maxStepLimitGrowth, Int(UInt32.max)))
        }
        return PCRE2_ERROR_MATCHLIMIT
    }

    /// Calls `pcre2_match` and returns its result, which is negative if nothing matches.
    func match(
        _ subject: UnsafeBufferPointer<UInt8>,
        from offset: Int,
        _ matchData: OpaquePointer,
        _ context: OpaquePointer,
        isPartial: Bool = false
    ) -> CInt {
        var options: UInt32 = isPartial ? UInt32(PCRE2_PARTIAL_HARD) : 0
        let result: CInt =
            pcre2_match_8(self.code, subject.baseAddress, subject.count, offset, options, matchData, context)
        guard result == PCRE2_ERROR_JIT_STACKLIMIT else { return result }
        // The JIT stack overflowed on a long value. Retry with the interpreter, which uses the heap.
        options |= UInt32(PCRE2_NO_JIT)
        return pcre2_match_8(self.code, subject.baseAddress, subject.count, offset, options, matchData, context)
    }

    private static func errorMessage(_ code: CInt) -> String {
        var text = [UInt8](repeating: 0, count: 256)
        let length = pcre2_get_error_message_8(code, &text, text.count)
        return length > 0 ? String(decoding: text.prefix(Int(length)), as: UTF8.self) : "error \(code)"
    }
}
