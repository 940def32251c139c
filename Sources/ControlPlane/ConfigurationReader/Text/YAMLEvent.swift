import ApusConfiguration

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
        /// A YAML scalar; `isPlain` is false for quoted and block scalars.
        case scalar(text: String, isPlain: Bool, properties: Properties)
        case sequenceStart(Properties)
        case sequenceEnd
        /// A mapping begins; keys and values follow in turn.
        case mappingStart(Properties)
        case mappingEnd
    }

    /// A node's anchor and tag.
    struct Properties {
        /// The YAML anchor name (`&name`), if any.
        var anchor: String?
        /// The resolved tag; nil if it is implicit.
        var tag: String?
    }
}

/// A syntax error from libyaml.
struct LibYAMLError: Error, Equatable {
    /// The error message from libyaml.
    var problem: String
    /// The error's position, which may be one line past the end of the text.
    var location: SourceLocation
    /// The YAML construct that was being parsed when the error occurred, and its start location.
    var context: Context?
    /// The YAML scalar that was parsed just before the error.
    var precedingScalar: Scalar?

    /// The construct being parsed when an error occurred.
    struct Context: Equatable {
        /// The context message from libyaml, such as `while parsing a block mapping`.
        var text: String
        var location: SourceLocation
    }
    /// A YAML scalar's quoting style and source range.
    struct Scalar: Equatable {
        var isPlain: Bool
        var begin: SourceLocation
        var end: SourceLocation
    }
}
