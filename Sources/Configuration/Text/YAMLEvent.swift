/// A YAML parser event and its start location.
struct YAMLEvent {
    var kind: Kind
    var location: SourceLocation

    /// The event types of YAML 1.1 section 3.1.
    enum Kind {
        case streamStart
        case streamEnd
        case documentStart
        case documentEnd
        /// A YAML alias (`*name`), which refers to an anchor.
        case alias(name: String)
        /// `isPlain` is false for quoted and block scalars.
        case scalar(text: String, isPlain: Bool, properties: Properties)
        case sequenceStart(Properties)
        case sequenceEnd
        /// A mapping begins; keys and values follow in turn.
        case mappingStart(Properties)
        case mappingEnd
    }

    /// A node's anchor and tag.
    struct Properties {
        /// The name in `&name`; nil without one.
        var anchor: String?
        /// The resolved tag; nil if it is implicit.
        var tag: String?
    }
}

/// A syntax error from libyaml.
struct YAMLError: Error, Equatable {
    /// What went wrong, in libyaml's words.
    var problem: String
    /// The error's position, which may be one line past the end of the text.
    var location: SourceLocation
    /// The construct being parsed and its start.
    var context: Context?
    /// The scalar just before the error.
    var scalar: Scalar?

    /// The construct being parsed when an error occurred.
    struct Context: Equatable {
        /// The context message from libyaml, such as `while parsing a block mapping`.
        var text: String
        var location: SourceLocation
    }
    /// A scalar's style and extent.
    struct Scalar: Equatable {
        var isPlain: Bool
        var begin: SourceLocation
        var end: SourceLocation
    }
}
