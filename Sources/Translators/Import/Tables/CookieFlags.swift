/// Recognizes directives that protect a backend's cookies with `Secure`, `HttpOnly` or `SameSite`.
package enum CookieFlags {
    /// Whether a directive, given with its arguments, adds such a flag to cookies that it does not set itself.
    package static func areAdded(by directive: String) -> Bool {
        let text: String = directive.lowercased()
        guard text.contains("cookie") else { return false }
        let words: [Substring] = text.split(separator: " ")
        if words[0].contains("cookie_flag") {
            return words.dropFirst(2).contains { $0.contains("$") || containsFlag($0) }
        }
        guard Set(words.prefix(2)).isDisjoint(with: ["add_header", "add-header", "rspadd"]) else { return false }
        // Other directives append the flags to a path, a domain or a replacement.
        return containsFlag(text.drop { $0 != ";" })
    }

    private static func containsFlag(_ text: Substring) -> Bool {
        text.split { !$0.isLetter && $0 != "=" }.contains {
            ["secure", "httponly", "samesite", "samesite=strict", "samesite=lax"].contains($0)
        }
    }
}
