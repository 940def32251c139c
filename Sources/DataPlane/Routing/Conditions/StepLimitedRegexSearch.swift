import CPCRE2

/// Runs regex searches on short values, with a step limit low enough that CPU time need not be checked for each regex.
///
/// Confined to one event loop, whose regexes all reuse its memory.
final class StepLimitedRegexSearch {
    private let matchData: OpaquePointer?
    private let context: OpaquePointer?

    init() {
        self.matchData = pcre2_match_data_create_8(1, nil)
        self.context = pcre2_match_context_create_8(nil)
        guard let context = self.context else { return }
        pcre2_set_match_limit_8(context, CostBoundedLongRegexSearch.minStepsPerOffset)
        pcre2_set_depth_limit_8(context, CostBoundedLongRegexSearch.minStepsPerOffset)
    }

    deinit {
        pcre2_match_data_free_8(self.matchData)
        pcre2_match_context_free_8(self.context)
    }

    /// Whether any part of a value matches; nil if the step limit is exceeded.
    func matchesAnywhere(_ compiledPattern: OpaquePointer, in subject: UnsafeBufferPointer<UInt8>) -> Bool? {
        guard self.matchData != nil, self.context != nil else { return nil }
        let result = pcre2_match_8(
            compiledPattern,
            subject.baseAddress,
            subject.count,
            0,
            0,
            self.matchData,
            self.context
        )
        return switch result {
        case 0...: true
        case PCRE2_ERROR_NOMATCH: false
        default: nil
        }
    }
}
