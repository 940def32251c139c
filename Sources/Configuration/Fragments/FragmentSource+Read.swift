extension FragmentSource {
    /// The plural noun for the source's objects, for messages.
    package var objectNoun: String {
        switch self {
        case .docker: "containers"
        case .kubernetes: "Ingresses"
        }
    }

    /// The sources that add routes to each listener; determined before the listeners are parsed.
    static func sourcesByListener(in file: Section) -> [String: Set<FragmentSource>] {
        let all = file.field("listeners")?.mappingKeys ?? []
        var open: [String: Set<FragmentSource>] = [:]
        for source in allCases {
            guard let list = file.field(source.rawValue)?.entry("listener")?.value else { continue }
            let names = if case .list(let elements) = list { elements.map(\.value.scalar) } else { [list.scalar] }
            // An unknown listener name is reported later; until then, assume that the source uses every listener.
            let meant = names.contains { $0.map(all.contains) != true } ? all : names.compactMap(\.self)
            for name in meant { open[name, default: []].insert(source) }
        }
        return open
    }

    /// Parses the `listener` key of the source's section, checking it against the static `listeners`.
    func readListeners(_ section: Section, among listeners: [Listener]) -> [String] {
        let list = section.required("listener", "which of the listeners gets the \(objectNoun)' routes")
        return (list?.list(of: "listeners", limit: listeners.count + 1) ?? []).compactMap { field in
            guard let name = field.text(expecting: "the name of a listener") else { return nil }
            guard let listener = listeners.first(where: { $0.name == name }) else {
                let names = listeners.map(\.name)
                let hint = field.report.hint(for: name, among: names, otherwise: "use a name defined in 'listeners'")
                field.fail("no listener is named \(DiagnosticText.quoted(name))\(hint)")
                return nil
            }
            guard listener.streams == nil, listener.sessions == nil else {
                field.fail("\(objectNoun) support only HTTP routes; name a listener with 'protocol: http'")
                return nil
            }
            return name
        }
    }
}

extension Configuration {
    /// The listeners that a source may add routes to.
    package func listeners(of source: FragmentSource) -> [Listener] {
        let names: [String]? =
            switch source {
            case .docker: docker?.listeners
            case .kubernetes: kubernetes?.listeners
            }
        return listeners.filter { names?.contains($0.name) == true }
    }
}
