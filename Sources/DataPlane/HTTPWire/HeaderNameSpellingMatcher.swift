/// Matches header names spelled with `_` or `.` in place of `-`, such as `X_User` for `X-User`.
///
/// Applications such as PHP treat these spellings as the same header.
package final class HeaderNameSpellingMatcher: Sendable {
    private let names: HeaderNameSet
    /// Whether the set also matches header names spelled with underscores but no dots, such as `X_User`.
    private let matchesUnderscoreSpellings: Bool

    package init(of names: [String], includesUnderscores: Bool) {
        (self.names, self.matchesUnderscoreSpellings) = (HeaderNameSet(names), includesUnderscores)
    }

    package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
        self.names.contains(name)
            && name.contains { $0 == UInt8(ascii: ".") || self.matchesUnderscoreSpellings && $0 == UInt8(ascii: "_") }
    }
}
