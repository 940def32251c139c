/// A value as it is written in the text, before anything is said about it.
struct YAMLNode {
    var content: Content
    var location: SourceLocation
    /// The name for references (`&name`) that stands before it.
    var anchor: String?
    /// The tag before it; nil without one that says more than the value's kind.
    var tag: String?

    /// What a value can be.
    indirect enum Content {
        /// Text; `isPlain` without quotes, and not a block of text.
        case scalar(text: String, isPlain: Bool)
        case sequence([YAMLNode])
        /// A mapping, in the text's order; keys may repeat.
        case mapping([(key: YAMLNode, value: YAMLNode)])
        /// A reference to a value that was named before.
        case alias(name: String)
        /// A value below ``YAMLComposer/depthLimit``, which was not taken in.
        case tooDeep
    }
}

/// Why a text gives no tree at all.
enum YAMLFailure: Error {
    case syntax(YAMLError)
    /// It is nested so deeply that reading on would cost too much.
    case nesting(SourceLocation)
    case secondDocument(SourceLocation)
}
