import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// The events that the libyaml wrapper produces.
@Suite struct YAMLParserTests {
    @Test func eventsHaveLocations() throws {
        let yaml = """
            # a comment
            plain: 010
            quoted: "on\\0\\u00e9"
            single: 'it''s'
            block: |
              one
              two
            list: [é, {a: !mine b}]
            named: &one !!str x
            other: *one
            empty:

            """
        #expect(
            try events(of: yaml) == [
                "1:1 stream", "2:1 document", "2:1 mapping",
                "2:1 plain plain", "2:8 plain 010",
                "3:1 plain quoted", "3:9 quoted on\0é",
                "4:1 plain single", "4:9 quoted it's",
                "5:1 plain block", "5:8 quoted one\ntwo\n",
                "8:1 plain list", "8:7 sequence", "8:8 plain é", "8:11 mapping", "8:12 plain a", "8:15 !mine plain b",
                "8:22 end of mapping", "8:23 end of sequence",
                "9:1 plain named", "9:8 &one tag:yaml.org,2002:str plain x",
                "10:1 plain other", "10:8 *one",
                "11:1 plain empty", "11:7 plain ",
                "12:1 end of mapping", "12:1 end of document", "12:1 end of stream",
            ]
        )
    }

    @Test func streamEndRepeats() throws {
        var parser = try YAMLParser("")
        var kinds: [String] = []
        for _ in 0..<4 { kinds.append(String(describing: try parser.next().kind)) }
        #expect(kinds == ["streamStart", "streamEnd", "streamEnd", "streamEnd"])
    }

    @Test func anErrorHasLocationAndContextAndRepeats() throws {
        var parser = try YAMLParser("a:\n  - [b\n")
        var errors: [LibYAMLError] = []
        for _ in 0..<20 {
            do throws(LibYAMLError) {
                _ = try parser.next()
            } catch {
                errors.append(error)
            }
        }
        let expected = LibYAMLError(
            problem: "did not find expected ',' or ']'",
            location: SourceLocation(line: 3, column: 1),
            context: .init(text: "while parsing a flow sequence", location: SourceLocation(line: 2, column: 5)),
            precedingScalar: .init(
                isPlain: true,
                begin: SourceLocation(line: 2, column: 6),
                end: SourceLocation(line: 2, column: 7)
            )
        )
        #expect(errors.count > 2)
        #expect(errors.allSatisfy { $0 == expected })
    }

    @Test(arguments: 0..<64)
    func aParserMayEndAnywhere(_ steps: Int) throws {
        var parser = try YAMLParser("%TAG !e! tag:example.com,2000:\n---\n&a !e!b [x, {y: &z 'z', *a : \"w\"}, *z]\n")
        for _ in 0..<steps { _ = try parser.next() }
    }

    private func events(of yaml: String) throws -> [String] {
        var parser = try YAMLParser(yaml)
        var events: [String] = []
        while events.last?.hasSuffix("end of stream") != true {
            let event = try parser.next()
            events.append("\(event.location.line):\(event.location.column) \(event.kind.summary)")
        }
        return events
    }
}

extension YAMLEvent.Kind {
    fileprivate var summary: String {
        switch self {
        case .streamStart: "stream"
        case .streamEnd: "end of stream"
        case .documentStart: "document"
        case .documentEnd: "end of document"
        case .alias(let name): "*\(name)"
        case .scalar(let text, let isPlain, let properties):
            "\(properties.summary)\(isPlain ? "plain" : "quoted") \(text)"
        case .sequenceStart(let properties): "\(properties.summary)sequence"
        case .sequenceEnd: "end of sequence"
        case .mappingStart(let properties): "\(properties.summary)mapping"
        case .mappingEnd: "end of mapping"
        }
    }
}

extension YAMLEvent.Properties {
    fileprivate var summary: String {
        [anchor.map { "&\($0) " }, tag.map { "\($0) " }].compactMap(\.self).joined()
    }
}
