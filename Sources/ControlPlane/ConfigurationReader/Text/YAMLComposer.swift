/// Builds the node tree of a single YAML document from parser events.
///
/// It runs in linear time: aliases are not expanded, and nodes nested too deeply are skipped.
struct YAMLComposer: ~Copyable {
    /// The maximum YAML nesting depth; a valid configuration needs only eight levels.
    static let maxNestingDepth = 32
    /// The YAML nesting depth at which parsing aborts.
    ///
    /// Between ``maxNestingDepth`` and this depth, nodes are skipped and parsing continues. libyaml's cost per token
    /// grows with depth: 1,000 levels would take 14 s for a 1 MiB file.
    private static let fatalNestingDepth = 128

    private var parser: YAMLParser

    /// The root of the single document; nil if there is none.
    static func parseRootNode(of yaml: String) throws(YAMLParseFailure) -> YAMLNode? {
        var composer = YAMLComposer(parser: try makeParser(of: yaml))
        return try composer.parseDocument()
    }

    private static func makeParser(of yaml: String) throws(YAMLParseFailure) -> YAMLParser {
        do {
            return try YAMLParser(yaml)
        } catch {
            throw .syntax(error)
        }
    }

    private init(parser: consuming YAMLParser) {
        self.parser = parser
    }

    private mutating func parseDocument() throws(YAMLParseFailure) -> YAMLNode? {
        var root: YAMLNode?
        while true {
            let event = try nextEvent()
            switch event.kind {
            case .streamStart, .documentEnd:
                break
            case .streamEnd:
                return root
            case .documentStart:
                guard root == nil else { throw .secondDocument(event.location) }
                root = try parseNode(try nextEvent(), depth: 1)
            default:
                preconditionFailure("libyaml emitted a value event outside a document")
            }
        }
    }

    private mutating func nextEvent() throws(YAMLParseFailure) -> YAMLEvent {
        do {
            return try parser.next()
        } catch {
            throw .syntax(error)
        }
    }

    private mutating func parseNode(_ event: YAMLEvent, depth: Int) throws(YAMLParseFailure) -> YAMLNode {
        var node = YAMLNode(content: .tooDeep, location: event.location)
        let isTooDeep = depth > Self.maxNestingDepth
        switch event.kind {
        case .alias(let name):
            node.content = .alias(name: name)
        case .scalar(let text, let isPlain, let properties):
            (node.anchor, node.tag) = (properties.anchor, properties.tag)
            if !isTooDeep { node.content = .scalar(text: text, isPlain: isPlain) }
        case .sequenceStart(let properties):
            (node.anchor, node.tag) = (properties.anchor, properties.tag)
            if isTooDeep {
                try skipCollection(atDepth: depth)
            } else {
                node.content = .sequence(try parseSequence(depth: depth + 1))
            }
        case .mappingStart(let properties):
            (node.anchor, node.tag) = (properties.anchor, properties.tag)
            if isTooDeep {
                try skipCollection(atDepth: depth)
            } else {
                node.content = .mapping(try parseMapping(depth: depth + 1))
            }
        case .streamStart, .streamEnd, .documentStart, .documentEnd, .sequenceEnd, .mappingEnd:
            preconditionFailure("libyaml emitted an end event where a value was expected")
        }
        return node
    }

    private mutating func parseSequence(depth: Int) throws(YAMLParseFailure) -> [YAMLNode] {
        var elements: [YAMLNode] = []
        while true {
            let event = try nextEvent()
            if case .sequenceEnd = event.kind { return elements }
            elements.append(try parseNode(event, depth: depth))
        }
    }

    private mutating func parseMapping(depth: Int) throws(YAMLParseFailure) -> [(key: YAMLNode, value: YAMLNode)] {
        var pairs: [(key: YAMLNode, value: YAMLNode)] = []
        while true {
            let event = try nextEvent()
            if case .mappingEnd = event.kind { return pairs }
            let key = try parseNode(event, depth: depth)
            pairs.append((key, try parseNode(try nextEvent(), depth: depth)))
        }
    }

    /// Skips the rest of the current sequence or mapping.
    private mutating func skipCollection(atDepth depth: Int) throws(YAMLParseFailure) {
        var level = depth
        while level >= depth {
            let event = try nextEvent()
            switch event.kind {
            case .sequenceStart, .mappingStart:
                level += 1
                guard level <= Self.fatalNestingDepth else { throw .nesting(event.location) }
            case .sequenceEnd, .mappingEnd:
                level -= 1
            case .alias, .scalar:
                break
            case .streamStart, .streamEnd, .documentStart, .documentEnd:
                preconditionFailure("libyaml ended the document inside an open sequence or mapping")
            }
        }
    }
}
