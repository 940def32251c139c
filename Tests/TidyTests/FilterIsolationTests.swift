import Testing

@Suite("Separation of the HTTP core from its filters")
struct FilterIsolationTests {
    private let core = SourceTree.repository.sources.filter { $0.path.hasPrefix("Sources/DataPlane/Proxy/HTTP/") }
    private let filters = SourceTree.repository.sources.filter { $0.path.hasPrefix("Sources/DataPlane/Proxy/Filters/") }

    private static func identifiers(in file: SourceTree.File) -> Set<String> {
        Set(file.swift.code.flatMap { $0.split { !$0.isLetter && !$0.isNumber }.map(String.init) })
    }

    @Test("no core file names a filter or its feature")
    func coreNamesNoFilter() {
        let types = Set(filters.flatMap { LayoutTests.types(atTopOf: $0.swift) })
        let features = ["acme", "bans", "ratelimit", "cors", "authentic", "oidc", "staticfile", "mirror", "compress"]
        #expect(types.contains("CORSFilter") && !core.isEmpty)
        for file in core {
            let names = Self.identifiers(in: file).filter { name in
                let lowercased = name.lowercased()
                return types.contains(name) || name == "Caching" || features.contains { lowercased.contains($0) }
            }
            #expect(names == [], "\(file.path)")
        }
    }

    @Test("no filter reaches into the exchange")
    func filtersUseOnlyTheirContext() {
        let hidden: Set<String> = ["Exchange", "ExchangeExtras", "ClientConnection"]
        #expect(filters.filter { !Self.identifiers(in: $0).isDisjoint(with: hidden) }.map(\.path) == [])
    }
}
