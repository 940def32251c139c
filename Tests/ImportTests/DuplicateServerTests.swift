import Testing

@testable import Import

@Suite("Servers with the same address") struct DuplicateServerTests {
    private func pool(_ first: String, _ second: String) throws -> Imported {
        try haproxy(
            "listen db\nbind :5432\nbalance source\nserver a 10.0.0.1:1 check \(first)\nserver b 10.0.0.1:1 check \(second)"
        )
    }

    @Test(
        "become one backend",
        arguments: [("", "weight 2", "a", 3), ("", "backup", "a", 1), ("backup", "", "b", 1), ("disabled", "", "b", 1)]
    )
    func merged(first: String, second: String, name: String, weight: Int) throws {
        let imported: Imported = try pool(first, second)
        #expect(imported.configuration.pools[0].backends.map { "\($0.name) \($0.weight)" } == ["\(name) \(weight)"])
        #expect(imported.diagnostics.filter(\.needsAction) == [])
        #expect(imported.diagnostics.contains { $0.position.line == 5 && $0.advice.contains("same address") })
    }

    @Test("close a TCP pool if their checks could disagree")
    func differentChecks() throws {
        let closures: [ImportDiagnostic] = try pool("port 2", "port 3").diagnostics.filter(\.needsAction)
        #expect(closures.map(\.position.line) == [5])
        #expect(closures.first?.advice.contains("another check target") == true)
    }
}
