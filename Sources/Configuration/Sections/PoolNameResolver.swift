/// Resolves the pool names in routes to indices.
struct PoolNameResolver {
    /// The maximum number of pools listed in an "unknown pool" error.
    private static let maxListedPools = 10

    /// All pools, including partly invalid ones.
    let pools: [Pool]
    private let indicesByName: [String: Int]
    private let names: [String]
    /// Whether `pools` could be parsed; if not, unknown names are not reported on top of its error.
    private let reportsUnknownNames: Bool

    init(_ field: ConfigurationValue?, pools: [Pool]) {
        self.pools = pools
        names = pools.map(\.name)
        indicesByName = Dictionary(names.enumerated().map { ($1, $0) }, uniquingKeysWith: { first, _ in first })
        reportsUnknownNames = !pools.isEmpty
    }

    /// Creates a table for a fragment's pools, numbered from `first`.
    init(forFragment names: [String], first: Int) {
        pools = []
        self.names = names
        indicesByName = Dictionary(zip(names, first...), uniquingKeysWith: { first, _ in first })
        reportsUnknownNames = true
    }

    private var formattedNames: String {
        if names.isEmpty { return "none" }
        let list = names.prefix(Self.maxListedPools).map(DiagnosticText.sanitized).joined(separator: ", ")
        return names.count > Self.maxListedPools ? "\(list), ..." : list
    }

    /// Returns a map-based route target if `pool` contains variables; nil for a literal pool name.
    func mapLookupTarget(by field: ConfigurationValue) -> Route.Target? {
        guard let text = field.value.scalar, text.contains("${") else { return nil }
        let template = Template(text)
        field.checkVariables(in: template)
        for case .value(let value, _) in template.parts {
            if case .map = value { continue }
            field.fail("would let clients choose any pool; look the pool up in a map")
            break
        }
        return .named(text, pools: names)
    }

    /// The index of the named pool; reports an error and returns nil if it does not exist.
    func index(_ field: ConfigurationValue) -> Int? {
        guard let name = field.text(expecting: "the name of a pool") else { return nil }
        if let index = indicesByName[name] { return index }
        if reportsUnknownNames {
            let hint = field.report.hint(for: name, among: names, otherwise: "pools are \(formattedNames)")
            field.fail("no pool is named \(DiagnosticText.quoted(name))\(hint)")
        }
        return nil
    }
}
