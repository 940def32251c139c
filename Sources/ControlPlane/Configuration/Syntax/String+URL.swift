extension String {
    /// Whether the text contains `://`; most values have no slash, which spares them the slow search for a substring.
    package var containsURL: Bool { utf8.contains(UInt8(ascii: "/")) && contains("://") }
}
