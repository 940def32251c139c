/// Recognizes patterns for the parts of a raw path that Apus normalizes before it matches routes.
enum RawPathPattern {
    static let advice: String =
        "routes match the normalized path, in which this rule finds no .., //, ; or percent escape: check for them in the backend"

    static func isRaw(_ pattern: String) -> Bool {
        ["..", #"\.\."#, #"\.{2"#, "/./", "//", #"\/\/"#, "/{2", ";", "%", #"\\"#].contains(where: pattern.contains)
    }
}
