import CPCRE2

/// An unanchored regex search over a long value, with bounded total cost.
///
/// PCRE2's match limit applies per starting offset, and every byte is one. A limit low enough to bound their sum would
/// reject regexes that need many steps at a single offset. So the search tries windows of offsets: wide windows with
/// few steps per offset, narrow ones with many. The request's budget bounds the total CPU time.
struct WindowedRegexSearch {
    /// The PCRE2 step limit for one window of starting offsets, equal to a few milliseconds of CPU time.
    private static let maxStepsPerWindow = 1 << 20
    /// The maximum number of starting offsets tried in one PCRE2 call.
    ///
    /// The search begins with this window size.
    static let maxOffsetsPerWindow = 4096
    /// The step limit per offset in the widest window.
    static let minStepsPerOffset = UInt32(maxStepsPerWindow / maxOffsetsPerWindow)

    let code: OpaquePointer
    /// The PCRE2 match context of this search.
    let context: OpaquePointer
    let matchData: OpaquePointer
    let subject: UnsafeBufferPointer<UInt8>
    let budget: MatchBudget
    /// Whether the search stopped before trying every offset.
    private(set) var wasAborted = false

    init(
        code: OpaquePointer,
        context: OpaquePointer,
        matchData: OpaquePointer,
        subject: UnsafeBufferPointer<UInt8>,
        budget: MatchBudget
    ) {
        self.code = code
        self.context = context
        self.matchData = matchData
        self.subject = subject
        self.budget = budget
    }

    /// Whether any part of the value matches.
    mutating func run() -> Bool {
        self.budget.checkClock()
        var (start, width) = (0, Self.maxOffsetsPerWindow)
        while start <= self.subject.count {
            // Clamp the window of starting offsets to the end of the searched value.
            let last = min(start + width - 1, self.subject.count)
            let limit = UInt32(Self.maxStepsPerWindow / width)
            pcre2_set_offset_limit_8(self.context, last)
            pcre2_set_match_limit_8(self.context, limit)
            pcre2_set_depth_limit_8(self.context, limit)
            let result = RegularExpression.match(self.code, self.subject, from: start, self.matchData, self.context)
            switch result {
            case 0...:
                return true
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
                // The regex is in UTF-8 mode and the window started inside a character.
                start += 1
            default:
                return false
            }
            self.budget.checkClock()
            if self.budget.isExhausted {
                self.wasAborted = true
                return false
            }
        }
        return false
    }
}
