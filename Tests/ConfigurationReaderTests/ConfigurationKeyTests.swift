import Foundation
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

extension ConfigurationKey: CustomTestStringConvertible {
    package var testDescription: String { name }
}

@Suite struct ConfigurationKeyTests {
    static let declared = TopLevelKeys.all
    static let types = Dictionary(uniqueKeysWithValues: declared.map { ($0.name, $0.type) })

    @Test("the input of the schema generator is up to date")
    func schemaInput() throws {
        let root = (0..<3).reduce(URL(filePath: #filePath)) { url, _ in url.deletingLastPathComponent() }
        let file = root.appending(path: "Packaging/schema/keys.json")
        let lines = Self.declared.map {
            #" "\#($0.name)": {"source": "\#($0.source)", "type": \#(json($0.type, for: $0.protocols))}"#
        }
        let text = "{\n\(lines.joined(separator: ",\n"))\n}\n"
        if ProcessInfo.processInfo.environment["APUS_UPDATE_KEYS"] == "1" {
            try text.write(to: file, atomically: true, encoding: .utf8)
        }
        let isCurrent = try String(contentsOf: file, encoding: .utf8) == text
        #expect(isCurrent, "run this test with APUS_UPDATE_KEYS=1, then Packaging/schema/generate.py")
    }

    /// Whether the parser reports a value of a key, in a file that has only what the parser needs to read that key.
    private func isRejected(_ value: String, at key: ConfigurationKey, with message: String = "") -> Bool {
        let kind = ListenerProtocol.allCases.first(where: key.protocols.contains) ?? .http
        let siblings: [String: [String]] = [
            "listeners": ["protocol: \(kind)", "address: ':80'"], "ban": ["counts: requests"],
            "lists": ["url: 'https://a.test'"], "client_certificates": ["ca: /a"], "account": ["key_id: a"],
            "acme_server": ["url: 'https://a.test'"], "exec": ["present: /a"], "files": ["directory: /a"],
            "replace": ["regex: a"], "routes": kind == .http ? [] : ["pool: a"],
            "certificates": key.name.hasPrefix("listeners") ? ["certificate: /a"] : [],
            "dns": key.name.contains(".exec") ? [] : ["server: 127.0.0.1", "key_name: a", "key_file: /a"],
        ]
        let names = key.name.split(separator: ".").map(String.init)
        var (entry, path) = (value, "")
        for index in names.indices.dropFirst().reversed() {
            let others = (siblings[names[index - 1]] ?? []).filter { !$0.hasPrefix("\(names[index]):") }
            entry = "{\((others + ["\(names[index]): \(entry)"]).joined(separator: ", "))}"
            path = ".\(names[index])\(path)"
            let parent = names[..<index].joined(separator: ".")
            // 404 is a valid name for every kind of entry.
            if case .named? = Self.types[parent] { (entry, path) = ("{404: \(entry)}", ".404\(path)") }
        }
        return failures(of: "\(names[0]): \(entry)").contains { $0.contains(" \(names[0])\(path)\(message)") }
    }

    @Test("the parser reads every declared key", arguments: declared)
    func isRead(key: ConfigurationKey) {
        #expect(isRejected("[[[[]]]]", at: key))
    }

    @Test("the parser enforces the declared range", arguments: declared)
    func ranges(key: ConfigurationKey) {
        func check(_ low: Int, _ high: Int, unit: String) {
            for number in [low - 1, low, high, high + 1] {
                let value = "\(number)\(unit)"
                #expect(isRejected(value, at: key, with: ": must be ") != (low...high).contains(number), "\(value)")
            }
        }
        for type in key.type.alternatives {
            switch type {
            case .integer(let range), .statuses(let range): check(range.lowerBound, range.upperBound, unit: "")
            case .percentage(let syntax):
                check(Int(syntax.range.lowerBound.rounded(.up)), Int(syntax.range.upperBound), unit: "%")
            case .size(let range): check(range.lowerBound, range.upperBound, unit: "B")
            case .duration(let range):
                check(Int(range.lowerBound / .milliseconds(1)), Int(range.upperBound / .milliseconds(1)), unit: "ms")
            default: break
            }
        }
    }

    @Test("a key is closed by default, and never more open than its section")
    func sources() {
        let keys = [ConfigurationKey("new", .text), ConfigurationKey("open", .text, .tenants)]
        let section = ConfigurationKey("section", .section(keys), .rollouts)
        #expect(section.flattened.map(\.source) == [.rollouts, .file, .rollouts])
    }

    @Test("a listener rejects exactly the keys of other protocols", arguments: ListenerProtocol.allCases)
    func protocols(kind: ListenerProtocol) {
        for key in ListenerKeys.listener where key.name != "protocol" {
            let errors = failures(of: "listeners: {a: {protocol: \(kind), \(key.name): x}}")
            let isRejected = errors.contains { $0.contains("a.\(key.name): ") && $0.contains("with protocol: ") }
            #expect(isRejected != key.protocols.contains(kind), "\(key.name): \(errors)")
        }
    }

    /// Renders a type as a JSON array of its name and arguments.
    private func json(_ type: ConfigurationKey.ValueType, for protocols: Set<ListenerProtocol>) -> String {
        switch type {
        case .boolean, .off, .text: #"["\#(type)"]"#
        case .integer(let range): #"["integer", \#(range.lowerBound), \#(range.upperBound)]"#
        case .statuses(let range):
            #"["statuses", \#(range.lowerBound), \#(range.upperBound), "\#(StatusSyntax.describe(range))"]"#
        case .percentage(let syntax):
            #"["percentage", "\#(syntax.allowsDecimals ? "number" : "integer")", \#(Int(syntax.range.lowerBound)), "#
                + #"\#(Int(syntax.range.upperBound)), "\#(syntax.description)"]"#
        case .duration(let range):
            "\(["duration", QuantitySyntax.format(range.lowerBound), QuantitySyntax.format(range.upperBound)])"
        case .size(let range):
            "\(["size"] + [range.lowerBound, range.upperBound].map(QuantitySyntax.format(bytes:)))"
        case .keyword(let words): "\(["keyword"] + words)"
        case .string(let description): #"["string", "\#(description.replacing("\"", with: #"\""#))"]"#
        case .section(let keys):
            "\(["section"] + keys.filter { !$0.protocols.isDisjoint(with: protocols) }.map(\.name))"
        case .named(let entry): #"["named", \#(json(entry, for: protocols))]"#
        case .list(let element): #"["list", \#(json(element, for: protocols))]"#
        case .explicitList(let element): #"["explicit list", \#(json(element, for: protocols))]"#
        case .either(let first, let second):
            #"["either", \#(json(first, for: protocols)), \#(json(second, for: protocols))]"#
        }
    }
}
