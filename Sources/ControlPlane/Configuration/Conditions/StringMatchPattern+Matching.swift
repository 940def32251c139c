import CPCRE2

extension StringMatchPattern {
    /// The number of backtracking steps after which matching gives up.
    private static let maxBacktrackingSteps: UInt32 = 50_000

    /// Tests a value that is already known while a configuration is read.
    ///
    /// This uses PCRE2, as routes do. Swift's `Regex` traps on some valid patterns and has no step limit.
    ///
    /// - Returns: Nil if the pattern is invalid or too expensive.
    package func matches(_ value: String) -> Bool? {
        let isSearch = kind == .regexSearch
        var options = UInt32(PCRE2_DOLLAR_ENDONLY) | (ignoresCase ? UInt32(PCRE2_CASELESS) : 0)
        if !isSearch { options |= UInt32(PCRE2_ANCHORED) | UInt32(PCRE2_ENDANCHORED) | UInt32(PCRE2_DOTALL) }
        let source = isSearch ? text : regex
        var (errorCode, errorOffset): (CInt, Int) = (0, 0)
        let code = PCRE2Compiler.compile(source, options: options, errorCode: &errorCode, errorOffset: &errorOffset)
        let (context, data) = (pcre2_match_context_create_8(nil), pcre2_match_data_create_8(1, nil))
        defer {
            pcre2_match_data_free_8(data)
            pcre2_match_context_free_8(context)
            pcre2_code_free_8(code)
        }
        guard code != nil, context != nil, data != nil else { return nil }
        pcre2_set_match_limit_8(context, Self.maxBacktrackingSteps)
        let result = pcre2_match_8(code, value, value.utf8.count, 0, 0, data, context)
        return result < PCRE2_ERROR_NOMATCH ? nil : result >= 0
    }
}
