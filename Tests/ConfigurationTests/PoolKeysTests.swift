import Foundation
import TestSupport
import Testing

@testable import ApusConfiguration

@Suite struct PoolKeysTests {
    @Test("the input of the schema generator is up to date")
    func schemaInput() throws {
        let root = (0..<3).reduce(URL(filePath: #filePath)) { url, _ in url.deletingLastPathComponent() }
        let file = root.appending(path: "Packaging/schema/keys.json")
        let lines = PoolKeys.all.map { #" "\#($0.name)": {"source": "\#($0.source)", "type": \#(json($0.type))}"# }
        let text = "{\n\(lines.joined(separator: ",\n"))\n}\n"
        if ProcessInfo.processInfo.environment["APUS_UPDATE_KEYS"] == "1" {
            try text.write(to: file, atomically: true, encoding: .utf8)
        }
        let isCurrent = try String(contentsOf: file, encoding: .utf8) == text
        #expect(isCurrent, "run this test with APUS_UPDATE_KEYS=1, then Packaging/schema/generate.py")
    }

    @Test("the parser knows exactly the declared keys")
    func paths() {
        #expect(PoolKeys.all.map(\.name).sorted() == ConfigurationKeys.paths.filter { $0.hasPrefix("pools") }.sorted())
    }

    @Test("the parser enforces the declared range", arguments: PoolKeys.all)
    func ranges(key: ConfigurationKey) {
        func check(_ low: Int, _ high: Int, unit: String) {
            let path = key.name.split(separator: ".").dropFirst()
            for number in [low - 1, low, high, high + 1] {
                let pool = path.reversed().reduce("\(number)\(unit)") { "{\($1): \($0)}" }
                let errors = failures(of: "pools: {api: \(pool)}")
                let isRejected = errors.contains { $0.contains("\(path.joined(separator: ".")): must be ") }
                #expect(isRejected != (low...high).contains(number), "\(pool): \(errors)")
            }
        }
        for type in key.type.alternatives {
            switch type {
            case .integer(let range): check(range.lowerBound, range.upperBound, unit: "")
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

    /// Renders a type as a JSON array of its name and arguments.
    private func json(_ type: ConfigurationKey.ValueType) -> String {
        switch type {
        case .boolean, .off, .text: #"["\#(type)"]"#
        case .integer(let range): #"["integer", \#(range.lowerBound), \#(range.upperBound)]"#
        case .duration(let range):
            "\(["duration", QuantitySyntax.format(range.lowerBound), QuantitySyntax.format(range.upperBound)])"
        case .size(let range):
            "\(["size"] + [range.lowerBound, range.upperBound].map(QuantitySyntax.format(bytes:)))"
        case .keyword(let words): "\(["keyword"] + words)"
        case .string(let description): "\(["string", description])"
        case .section(let keys): "\(["section"] + keys.map(\.name))"
        case .named(let entry): #"["named", \#(json(entry))]"#
        case .list(let element): #"["list", \#(json(element))]"#
        case .either(let first, let second): #"["either", \#(json(first)), \#(json(second))]"#
        }
    }
}
