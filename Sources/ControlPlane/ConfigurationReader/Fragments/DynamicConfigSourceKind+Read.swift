package import ApusConfiguration

extension DynamicConfigSourceKind {
    /// The plural noun that error messages use for this source's Docker or Kubernetes objects.
    package var pluralObjectName: String {
        switch self {
        case .docker: "containers"
        case .kubernetes: "Ingresses"
        }
    }

    /// Returns which of Docker and Kubernetes add routes to each listener, by name, without parsing the listeners themselves.
    static func sourcesByListener(in file: ConfigurationSection) -> [String: Set<DynamicConfigSourceKind>] {
        let all = file.field("listeners")?.mappingKeys ?? []
        var open: [String: Set<DynamicConfigSourceKind>] = [:]
        for source in allCases {
            guard let list = file.field(source.rawValue)?.entry("listener")?.value else { continue }
            let names = if case .list(let elements) = list { elements.map(\.value.scalar) } else { [list.scalar] }
            // If the `docker` or `kubernetes` section names an unknown listener, assume that it means all listeners, to
            // avoid follow-on errors. The unknown name is reported later.
            let meant = names.contains { $0.map(all.contains) != true } ? all : names.compactMap(\.self)
            for name in meant { open[name, default: []].insert(source) }
        }
        return open
    }

    /// Parses the `listener` key of the source's section, checking it against the static `listeners`.
    func readListenerNames(_ section: ConfigurationSection, among listeners: [Listener]) -> [String] {
        let list = section.requiredField(
            "listener",
            hintIfMissing: "the listener that serves the \(pluralObjectName)' routes"
        )
        return (list?.list(of: "listeners", limit: listeners.count + 1) ?? []).compactMap { field in
            guard let name = field.text(expecting: "the name of a listener") else { return nil }
            guard let listener = listeners.first(where: { $0.name == name }) else {
                let names = listeners.map(\.name)
                let hint = field.report.spellingHint(
                    for: name,
                    among: names,
                    otherwise: "use a name defined in 'listeners'"
                )
                field.reportError("no listener is named \(DiagnosticFormatter.quoted(name))\(hint)")
                return nil
            }
            guard listener.tcpRoutes == nil, listener.udpSessionLimits == nil else {
                field.reportError("\(pluralObjectName) support only HTTP routes; name a listener with 'protocol: http'")
                return nil
            }
            return name
        }
    }
}

extension Configuration {
    /// The listeners that a dynamic source, Docker or Kubernetes, may add routes to.
    package func listeners(of source: DynamicConfigSourceKind) -> [Listener] {
        let names: [String]? =
            switch source {
            case .docker: docker?.listenerNames
            case .kubernetes: kubernetes?.listenerNames
            }
        return listeners.filter { names?.contains($0.name) == true }
    }
}
