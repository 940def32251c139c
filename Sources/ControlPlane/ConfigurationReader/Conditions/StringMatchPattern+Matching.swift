import ApusConfiguration
import CPCRE2

extension StringMatchPattern {
    /// A compiled pattern, for values that are already known while a configuration is read.
    ///
    /// This uses PCRE2, as routes do. Swift's `Regex` traps on some valid patterns and has no step limit.
    final class Matcher {
        /// The number of backtracking steps after which matching gives up.
        private static let maxBacktrackingSteps: UInt32 = 50_000

        private let code: OpaquePointer?

        init(_ pattern: StringMatchPattern) {
            let isSearch = pattern.kind == .regexSearch
            var options = UInt32(PCRE2_DOLLAR_ENDONLY) | (pattern.ignoresCase ? UInt32(PCRE2_CASELESS) : 0)
            if !isSearch { options |= UInt32(PCRE2_ANCHORED) | UInt32(PCRE2_ENDANCHORED) | UInt32(PCRE2_DOTALL) }
            let source = isSearch ? pattern.text : pattern.regex
            var (errorCode, offset): (CInt, Int) = (0, 0)
            self.code = PCRE2Compiler.compile(source, options: options, errorCode: &errorCode, errorOffset: &offset)
        }

        deinit { pcre2_code_free_8(self.code) }

        /// Tests a value; nil if the pattern is invalid or too expensive.
        func matches(_ value: String) -> Bool? {
            let (context, data) = (pcre2_match_context_create_8(nil), pcre2_match_data_create_8(1, nil))
            defer {
                pcre2_match_data_free_8(data)
                pcre2_match_context_free_8(context)
            }
            guard self.code != nil, context != nil, data != nil else { return nil }
            pcre2_set_match_limit_8(context, Self.maxBacktrackingSteps)
            let result = pcre2_match_8(self.code, value, value.utf8.count, 0, 0, data, context)
            return result < PCRE2_ERROR_NOMATCH ? nil : result >= 0
        }
    }

    /// Tests one value; nil if the pattern is invalid or too expensive.
    package func matches(_ value: String) -> Bool? { Matcher(self).matches(value) }
}
