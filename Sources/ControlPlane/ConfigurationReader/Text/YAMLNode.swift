import ApusConfiguration

/// A raw YAML node, before validation and alias expansion.
struct YAMLNode {
    var content: Content
    var location: SourceLocation
    /// The name in `&name`, if any.
    var anchor: String?
    /// The explicit tag, if any.
    var tag: String?

    indirect enum Content {
        /// A YAML scalar; `isPlain` is false for quoted and block scalars.
        case scalar(text: String, isPlain: Bool)
        case sequence([YAMLNode])
        /// A mapping, in the text's order; keys may repeat.
        case mapping([(key: YAMLNode, value: YAMLNode)])
        /// A reference to an earlier anchor.
        case alias(name: String)
        /// A node that was skipped because it exceeds ``YAMLComposer/maxNestingDepth``.
        case tooDeep
    }
}

/// An error that stops YAML parsing.
enum YAMLParseFailure: Error {
    case syntax(LibYAMLError)
    /// The document is nested so deeply that parsing the rest would be too slow.
    case nesting(SourceLocation)
    case secondDocument(SourceLocation)
}
