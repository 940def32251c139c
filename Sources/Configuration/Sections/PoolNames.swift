/// The pools that routes may name.
struct PoolNames {
    /// Names of pools shown when none is near a wrong one.
    private static let shownLimit = 10

    /// All of them, as far as they could be read.
    let pools: [Pool]
    private let indices: [String: Int]
    private let names: [String]
    /// Whether the `pools` section could be read; without it every name is accepted, since the section's own error
    /// says enough.
    private let areKnown: Bool

    init(_ field: Field?, pools: [Pool]) {
        self.pools = pools
        names = pools.map(\.name)
        indices = Dictionary(names.enumerated().map { ($1, $0) }, uniquingKeysWith: { first, _ in first })
        areKnown = !pools.isEmpty
    }

    /// The pools of an object outside of the file, by the names that it gives them.
    ///
    /// `first`: The index of the first one.
    init(ofPart names: [String], first: Int) {
        pools = []
        self.names = names
        indices = Dictionary(zip(names, first...), uniquingKeysWith: { first, _ in first })
        areKnown = true
    }

    private var list: String {
        if names.isEmpty { return "none" }
        let list = names.prefix(Self.shownLimit).map(Shown.line).joined(separator: ", ")
        return names.count > Self.shownLimit ? "\(list), ..." : list
    }

    /// The target of a route whose pool is a text with values of maps; nil for any other field.
    func named(by field: Field) -> Route.Target? {
        guard let text = field.value.scalar, text.contains("${") else { return nil }
        let template = Template(text)
        field.checkNames(in: template)
        for case .value(let value, _) in template.parts {
            if case .map = value { continue }
            field.fail("clients would choose among all pools by what they send; look the pool up in one of maps")
            break
        }
        return .named(text, pools: names)
    }

    /// Index of the pool a field names; nil, after a report, when there is none.
    func index(_ field: Field) -> Int? {
        guard let name = field.text(expecting: "the name of a pool") else { return nil }
        if let index = indices[name] { return index }
        if areKnown {
            let hint = field.report.hint(for: name, among: names, otherwise: "pools are \(list)")
            field.fail("no pool is named \(Shown.text(name))\(hint)")
        }
        return nil
    }
}
