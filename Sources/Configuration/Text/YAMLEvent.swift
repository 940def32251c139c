/// One step of reading YAML: what the parser saw, and where it begins.
struct YAMLEvent {
    var kind: Kind
    var location: SourceLocation

    /// What the parser can see, by the names of the YAML specification's serialization (YAML 1.1, 3.1).
    enum Kind {
        case streamStart
        /// The text ends; nothing follows.
        case streamEnd
        case documentStart
        case documentEnd
        /// A reference (`*name`).
        case alias(name: String)
        /// Text; `isPlain` without quotes, and not a block of text.
        case scalar(text: String, isPlain: Bool, properties: Properties)
        case sequenceStart(Properties)
        case sequenceEnd
        /// A mapping begins; keys and values follow in turn.
        case mappingStart(Properties)
        case mappingEnd
    }

    /// What may stand before a value.
    struct Properties {
        /// The name in `&name`; nil without one.
        var anchor: String?
        /// The tag, with its handle resolved; nil when the value's kind is all there is to know.
        var tag: String?
    }
}

/// Why the text is no YAML.
struct YAMLError: Error, Equatable {
    /// What went wrong, in libyaml's words.
    var problem: String
    /// Where; possibly on the line after the last.
    var location: SourceLocation
    /// What was being read, and where that began.
    var context: Context?
    /// The text that stands right before it.
    var scalar: Scalar?

    /// What was being read when something went wrong.
    struct Context: Equatable {
        /// Such as `while parsing a block mapping`.
        var text: String
        var location: SourceLocation
    }
    /// A text, and where it begins and ends.
    struct Scalar: Equatable {
        var isPlain: Bool
        var begin: SourceLocation
        var end: SourceLocation
    }
}
