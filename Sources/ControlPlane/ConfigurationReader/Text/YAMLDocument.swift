package import ApusConfiguration
import Base

/// A parsed YAML or JSON value from another program's configuration, for importers.
package struct YAMLDocument: Sendable {
    package var value: Value
    /// The 1-based line where the value starts.
    package var line: Int

    package indirect enum Value: Sendable {
        /// A scalar of any type, stored as a string.
        case text(String)
        case list([YAMLDocument])
        /// A mapping, in the text's order.
        case mapping([Entry])
    }

    /// A key of a mapping and its value.
    package struct Entry: Sendable {
        package var key: String
        /// The 1-based line number of the key.
        package var line: Int
        package var document: YAMLDocument

        package init(key: String, line: Int, document: YAMLDocument) {
            (self.key, self.line, self.document) = (key, line, document)
        }
    }

    package init(value: Value, line: Int) { (self.value, self.line) = (value, line) }

    /// The scalar's text; nil for a list or mapping.
    package var text: String? { if case .text(let text) = value { text } else { nil } }

    /// The value for `key` in a mapping; nil if the key is missing or this is not a mapping.
    package subscript(key: String) -> YAMLDocument? {
        guard case .mapping(let entries) = value else { return nil }
        return entries.first { $0.key == key }?.document
    }

    /// Parses a file; nil if it is empty.
    ///
    /// - Throws: The errors, unless it is a single YAML or JSON document.
    package static func read(_ bytes: [UInt8], file: String) throws(ConfigurationErrors) -> YAMLDocument? {
        let report = ValidationReport(file: file)
        var yaml = ""
        do throws(YAMLSourceText.Problem) {
            yaml = try YAMLSourceText.decodeForYAMLParser(bytes)
        } catch {
            report.addError(error.message, at: error.location)
        }
        var document: YAMLDocument?
        if report.errors.isEmpty {
            do throws(YAMLParseFailure) {
                var reader = Reader(report: report)
                document = try YAMLComposer.parseRootNode(of: yaml).map { reader.makeDocument($0) }
            } catch {
                YAMLSyntaxDiagnostic(error, in: yaml).add(to: report, fileIndex: 0)
            }
        }
        if let errors = report.finalizeErrors() { throw errors }
        return document
    }

    private struct Reader {
        let report: ValidationReport
        /// Anchored values by name, each with its node count.
        private var valuesByAnchorName: [String: (document: YAMLDocument, count: Int)] = [:]
        /// The number of nodes so far, including alias expansions.
        private var nodeCount = 0

        init(report: ValidationReport) { self.report = report }

        mutating func makeDocument(_ node: YAMLNode) -> YAMLDocument {
            let before = nodeCount
            nodeCount += 1
            let document = YAMLDocument(value: makeValue(node), line: node.location.line)
            if let anchor = node.anchor { valuesByAnchorName[anchor] = (document, nodeCount - before) }
            return document
        }

        private mutating func makeValue(_ node: YAMLNode) -> Value {
            switch node.content {
            case .scalar(let text, _):
                return .text(text)
            case .sequence(let elements):
                return .list(elements.map { makeDocument($0) })
            case .mapping(let pairs):
                return .mapping(entries(pairs))
            case .alias(let name):
                guard let anchored = valuesByAnchorName[name],
                    nodeCount + anchored.count <= YAMLReader.maxAliasExpansionNodes
                else {
                    report.addError(
                        "*\(DiagnosticFormatter.sanitized(name)) is an undefined or oversized alias",
                        at: node.location
                    )
                    return .text("")
                }
                nodeCount += anchored.count
                return anchored.document.value
            case .tooDeep:
                report.addError("is nested too deeply", at: node.location)
                return .text("")
            }
        }

        private mutating func entries(_ pairs: [(key: YAMLNode, value: YAMLNode)]) -> [Entry] {
            var entries: [Entry] = []
            for (key, value) in pairs {
                guard case .scalar(let name, _) = key.content else {
                    report.addError("a key must be text", at: key.location)
                    continue
                }
                let document = makeDocument(value)
                if name == "<<", case .mapping(let merged) = document.value {
                    entries += merged.filter { entry in !entries.contains { $0.key == entry.key } }
                } else {
                    entries.removeAll { $0.key == name }
                    entries.append(Entry(key: name, line: key.location.line, document: document))
                }
            }
            return entries
        }
    }
}
