import ApusConfiguration
import CYAML

/// Wraps libyaml and produces ``YAMLEvent``s without exposing C types.
///
/// libyaml's parser points to itself and to the input, so both are allocated at fixed addresses and freed with this
/// value.
struct YAMLParser: ~Copyable {
    private let parser: UnsafeMutablePointer<yaml_parser_t>
    private let inputBuffer: UnsafeMutableBufferPointer<UInt8>
    /// The last non-empty scalar; reset by any non-scalar event.
    private var lastScalar: LibYAMLError.Scalar?

    /// Creates a parser, throwing if memory runs out.
    init(_ yaml: String) throws(LibYAMLError) {
        parser = .allocate(capacity: 1)
        parser.initialize(to: yaml_parser_t())
        inputBuffer = .allocate(capacity: yaml.utf8.count)
        _ = inputBuffer.initialize(from: yaml.utf8)
        // A failed initialization leaves the parser zeroed, which is safe for deinit to delete.
        guard yaml_parser_initialize(parser) == 1 else { throw Self.error(of: parser) }
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, inputBuffer.baseAddress, inputBuffer.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deinitialize(count: 1)
        parser.deallocate()
        inputBuffer.deallocate()
    }

    /// Returns the next event, repeating `streamEnd` at the end.
    ///
    /// After a syntax error, every call throws that error.
    mutating func next() throws(LibYAMLError) -> YAMLEvent {
        var event = yaml_event_t()
        // Also frees a partly built event after an error.
        defer { yaml_event_delete(&event) }
        guard parser.pointee.error == YAML_NO_ERROR, yaml_parser_parse(parser, &event) == 1 else {
            var error = Self.error(of: parser)
            error.precedingScalar = self.lastScalar
            throw error
        }
        let isEmpty = event.start_mark.index == event.end_mark.index
        if event.type != YAML_SCALAR_EVENT || !isEmpty {
            self.lastScalar = event.type == YAML_SCALAR_EVENT ? LibYAMLError.Scalar(event) : nil
        }
        return YAMLEvent(kind: Self.kind(of: event), location: SourceLocation(event.start_mark))
    }

    private static func kind(of event: yaml_event_t) -> YAMLEvent.Kind {
        switch event.type {
        case YAML_STREAM_START_EVENT:
            return .streamStart
        case YAML_DOCUMENT_START_EVENT:
            return .documentStart
        case YAML_DOCUMENT_END_EVENT:
            return .documentEnd
        case YAML_ALIAS_EVENT:
            return .alias(name: string(event.data.alias.anchor) ?? "")
        case YAML_SCALAR_EVENT:
            return scalarEventKind(event.data.scalar)
        case YAML_SEQUENCE_START_EVENT:
            let start = event.data.sequence_start
            return .sequenceStart(properties(anchor: start.anchor, tag: start.tag, isImplicit: start.implicit == 1))
        case YAML_SEQUENCE_END_EVENT:
            return .sequenceEnd
        case YAML_MAPPING_START_EVENT:
            let start = event.data.mapping_start
            return .mappingStart(properties(anchor: start.anchor, tag: start.tag, isImplicit: start.implicit == 1))
        case YAML_MAPPING_END_EVENT:
            return .mappingEnd
        default:
            // After the end of the stream, libyaml returns empty events.
            return .streamEnd
        }
    }

    private static func scalarEventKind(_ scalar: yaml_event_s.__Unnamed_union_data.__Unnamed_struct_scalar)
        -> YAMLEvent.Kind
    {
        .scalar(
            // Use the length, since the scalar may contain NULs.
            text: String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self),
            isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE,
            properties: properties(
                anchor: scalar.anchor,
                tag: scalar.tag,
                isImplicit: scalar.quoted_implicit == 1
            )
        )
    }

    private static func properties(
        anchor: UnsafePointer<yaml_char_t>?,
        tag: UnsafePointer<yaml_char_t>?,
        isImplicit: Bool
    ) -> YAMLEvent.Properties {
        YAMLEvent.Properties(anchor: string(anchor), tag: isImplicit ? nil : string(tag))
    }

    /// Converts an optional C string.
    private static func string(_ pointer: UnsafePointer<yaml_char_t>?) -> String? {
        pointer.map { String(cString: $0) }
    }

    private static func error(of parser: UnsafePointer<yaml_parser_t>) -> LibYAMLError {
        let state = parser.pointee
        guard state.error == YAML_SCANNER_ERROR || state.error == YAML_PARSER_ERROR else {
            // libyaml gives no line or column for out-of-memory and encoding errors, so report the start of the file.
            return LibYAMLError(problem: "", location: SourceLocation(line: 1, column: 1))
        }
        return LibYAMLError(
            problem: state.problem.map { String(cString: $0) } ?? "",
            location: SourceLocation(state.problem_mark),
            context: state.context.map { text in
                LibYAMLError.Context(text: String(cString: text), location: SourceLocation(state.context_mark))
            }
        )
    }
}

extension LibYAMLError.Scalar {
    fileprivate init(_ event: yaml_event_t) {
        self.init(
            isPlain: event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE,
            begin: SourceLocation(event.start_mark),
            end: SourceLocation(event.end_mark)
        )
    }
}

extension SourceLocation {
    /// libyaml counts lines and columns (in characters) from 0.
    fileprivate init(_ mark: yaml_mark_t) {
        self.init(line: Int(mark.line) + 1, column: Int(mark.column) + 1)
    }
}
