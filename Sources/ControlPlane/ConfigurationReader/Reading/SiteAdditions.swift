import ApusConfiguration

/// The routes and access log outputs that included files add to the lists of another file, so that a site needs only its own.
struct SiteAdditions {
    private typealias Entry = ConfigurationTree.Entry

    private let report: ValidationReport
    /// The entries of `listeners` that have only `routes`.
    private var listeners: [Entry] = []
    /// The `log` sections that have only `access.outputs`.
    private var logs: [Entry] = []

    init(report: ValidationReport) { self.report = report }

    /// Takes the additions out of an included file's section, and returns the rest, if any.
    mutating func take(from section: ConfigurationTree.Entry) -> ConfigurationTree.Entry? {
        if section.key == "log", section.tree.onlyValue(of: "access")?.onlyValue(of: "outputs") != nil {
            logs.append(section)
            return nil
        }
        guard section.key == "listeners", case .mapping(let entries) = section.tree.value else { return section }
        listeners += entries.filter { $0.tree.onlyValue(of: "routes") != nil }
        var rest: Entry = section
        rest.tree.value = .mapping(entries.filter { $0.tree.onlyValue(of: "routes") == nil })
        return rest
    }

    /// Adds the routes and outputs to the merged sections of all files.
    func apply(to root: inout ConfigurationTree) {
        let additions: [String: [Entry]] = Dictionary(grouping: listeners, by: \.key)
        for (name, entries) in additions {
            guard var listener = root["listeners"]?[name] else {
                reject(entries, "adds routes to a listener that no file defines; correct the name, or add 'address'")
                continue
            }
            addRoutes(of: entries, to: &listener)
            root["listeners"]?[name] = listener
        }
        if let first = logs.first {
            var log: ConfigurationTree =
                root["log"] ?? ConfigurationTree(value: .mapping([]), location: first.keyLocation)
            addOutputs(to: &log)
            root["log"] = log
        }
    }

    private func reject(_ entries: [Entry], _ message: String) {
        for entry in entries {
            report.addError(
                message,
                path: DiagnosticFormatter.keyPath("listeners", appending: entry.key),
                at: entry.keyLocation
            )
        }
    }

    private func addRoutes(of entries: [Entry], to listener: inout ConfigurationTree) {
        if listener["routes"] == nil, let pool = listener["pool"] {
            (listener["routes"], listener["pool"]) = (ConfigurationTree(key: "pool", pool), nil)
        }
        let location: SourceLocation = listener["routes"]?.location ?? listener.location
        var lists: [[ConfigurationTree]] = [listener["routes"]?.elements ?? []]
        // A rollout must not take requests from a listener that the host has kept for itself.
        let firstShared: Int = report.rollout?.firstSource ?? .max
        for entry in entries {
            if entry.keyLocation.fileIndex >= firstShared, location.fileIndex < firstShared {
                let owner: String = report.formattedLocation(of: listener.location)
                reject([entry], "is the host's own listener (\(owner)); move it to the shared configuration")
            } else {
                let path: String = DiagnosticFormatter.keyPath("listeners", appending: entry.key) + ".routes"
                lists.append(elements(of: entry.tree["routes"], "routes", at: path))
            }
        }
        let catchAlls: [ConfigurationTree] = lists.indices.compactMap {
            lists[$0].last?.isCatchAllRoute == true ? lists[$0].removeLast() : nil
        }
        listener["routes"] = ConfigurationTree(value: .list(lists.joined() + catchAlls), location: location)
    }

    private func addOutputs(to log: inout ConfigurationTree) {
        var access: ConfigurationTree = log["access"] ?? ConfigurationTree(value: .mapping([]), location: log.location)
        if access.value.scalar != nil { access = ConfigurationTree(key: "to", access) }
        if access["outputs"] == nil, let destination = access["to"] {
            (access["outputs"], access["to"]) = (ConfigurationTree(key: "to", destination), nil)
        }
        let added: [ConfigurationTree] = logs.flatMap {
            elements(of: $0.tree["access"]?["outputs"], "outputs", at: "log.access.outputs")
        }
        let outputs: [ConfigurationTree] = (access["outputs"]?.elements ?? []) + added
        access["outputs"] = ConfigurationTree(
            value: .list(outputs),
            location: access["outputs"]?.location ?? access.location
        )
        log["access"] = access
    }

    /// The elements of an added list; reports an error if there are none.
    private func elements(of list: ConfigurationTree?, _ description: String, at path: String) -> [ConfigurationTree] {
        guard let list else { return [] }
        return ConfigurationValue(value: list.value, location: list.location, keyPath: path, report: report)
            .list(of: description, limit: .max).map { ConfigurationTree(value: $0.value, location: $0.location) }
    }
}

extension ConfigurationTree {
    /// Creates a mapping with one key.
    fileprivate init(key: String, _ tree: ConfigurationTree) {
        self.init(value: .mapping([Entry(key: key, keyLocation: tree.location, tree: tree)]), location: tree.location)
    }

    /// The value of a key; setting it changes only a mapping, so that the reader still rejects any other value.
    fileprivate subscript(key: String) -> ConfigurationTree? {
        get { if case .mapping(let entries) = value { entries.first { $0.key == key }?.tree } else { nil } }
        set {
            guard case .mapping(var entries) = value else { return }
            let index: Int? = entries.firstIndex { $0.key == key }
            let entry: Entry? = newValue.map { tree in
                Entry(key: key, keyLocation: index.map { entries[$0].keyLocation } ?? tree.location, tree: tree)
            }
            let range: Range<Int> = index.map { $0..<$0 + 1 } ?? entries.count..<entries.count
            entries.replaceSubrange(range, with: entry.map { [$0] } ?? [])
            value = .mapping(entries)
        }
    }

    /// The value of a key in a mapping that has no other.
    fileprivate func onlyValue(of key: String) -> ConfigurationTree? {
        if case .mapping(let entries) = value, entries.count == 1 { self[key] } else { nil }
    }

    /// Whether a route takes every request that reaches it.
    ///
    /// One whose pool comes from a map, or that redirects only to a scheme, passes some on.
    fileprivate var isCatchAllRoute: Bool {
        guard self["match"] == nil || self["match"]?.value == .mapping([]),
            self["pool"]?.value.scalar?.contains("${") != true
        else { return false }
        guard let redirect = self["redirect"], redirect["scheme"] != nil else { return true }
        return redirect["strip_query"]?.value.boolValue == true
            || ["host", "path", "path_prefix", "query"].contains { redirect[$0] != nil }
    }
}
