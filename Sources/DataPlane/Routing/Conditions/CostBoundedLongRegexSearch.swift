import CPCRE2

/// An unanchored regex search over a long value, with bounded total cost.
///
/// PCRE2 tries a match at every byte offset and applies its step limit to each offset separately. A limit low enough to
/// bound the total would reject regexes that need many steps at one offset. Each PCRE2 call therefore covers a window
/// of offsets: many with a low limit, or few with a high one. The request's CPU budget bounds the total time.
struct CostBoundedLongRegexSearch {
    /// The total backtracking steps allowed in one PCRE2 call over all the offsets it tries; a few milliseconds of CPU time.
    private static let maxStepsPerWindow = 1 << 20
    /// The most bytes of a body that an incomplete match may span.
    static let maxMatchBytes: Int = 4 << 20
    /// The maximum number of starting offsets tried in one PCRE2 call.
    ///
    /// The search begins with this window size.
    static let maxOffsetsPerWindow = 4096
    /// The PCRE2 step limit for each starting offset when a search tries the maximum number of offsets at once.
    static let minStepsPerOffset = UInt32(maxStepsPerWindow / maxOffsetsPerWindow)

    let regex: CompiledRegex
    let matchData: OpaquePointer
    let subject: UnsafeBufferPointer<UInt8>
    let budget: RuleMatchingCPUBudget
    /// Whether the search stopped before trying every offset.
    private(set) var wasAborted = false
    /// The offset of the first match that more input could complete, after a partial search.
    private(set) var partialMatchOffset: Int?

    init(
        _ regex: CompiledRegex,
        matchData: OpaquePointer,
        subject: UnsafeBufferPointer<UInt8>,
        budget: RuleMatchingCPUBudget
    ) {
        self.regex = regex
        self.matchData = matchData
        self.subject = subject
        self.budget = budget
    }

    /// Whether any part of the value matches; `isPartial` means that the value continues beyond the subject.
    mutating func matchesAnywhere(from offset: Int = 0, isPartial: Bool = false) -> Bool {
        guard let context = pcre2_match_context_copy_8(self.regex.matchContext) else {
            self.wasAborted = true
            return false
        }
        defer { pcre2_match_context_free_8(context) }
        self.budget.checkCPUTimeLimit()
        var (start, width) = (offset, Self.maxOffsetsPerWindow)
        while start <= self.subject.count {
            // Clamp the window of starting offsets to the end of the searched value.
            let last = min(start + width - 1, self.subject.count)
            let limit = UInt32(Self.maxStepsPerWindow / width)
            pcre2_set_offset_limit_8(context, last)
            // `.*` backtracks once per byte, which exceeds the usual limit in a large body.
            let isLong: Bool = width == 1 && self.subject.count - start > Self.maxStepsPerWindow
            pcre2_set_match_limit_8(context, isLong ? limit + UInt32(Self.maxMatchBytes) : limit)
            pcre2_set_depth_limit_8(context, limit)
            let result = self.regex.match(self.subject, from: start, self.matchData, context, isPartial: isPartial)
            switch result {
            case 0...:
                return true
            case PCRE2_ERROR_PARTIAL:
                self.partialMatchOffset = pcre2_get_startchar_8(self.matchData)
                return false
            case PCRE2_ERROR_NOMATCH:
                start = last + 1
                width = min(2 * width, Self.maxOffsetsPerWindow)
            case PCRE2_ERROR_MATCHLIMIT, PCRE2_ERROR_DEPTHLIMIT, PCRE2_ERROR_HEAPLIMIT:
                if width == 1 {
                    self.wasAborted = true
                    start += 1
                } else {
                    width = max(1, width / 16)
                }
            case PCRE2_ERROR_BADUTFOFFSET:
                // The search started inside a multi-byte UTF-8 character, so retry from the next byte.
                start += 1
            default:
                return false
            }
            self.budget.checkCPUTimeLimit()
            if self.budget.isExhausted {
                self.wasAborted = true
                return false
            }
        }
        return false
    }
}
