import ConfigurationReader

/// Assigns YAML anchors to long values that several routes share.
struct YAMLAnchorAssigner {
    private static let minAnchoredValueLength = 36

    private var anchorNames: [Setting: String] = [:]
    private var writtenAnchors: Set<String> = []

    /// Finds the repeated values in the routes.
    init(_ routes: [ImportedRoute]) {
        let entries: [Settings.Entry] = routes.flatMap { $0.settings.entries }
        var counts: [Settings.Entry: Int] = [:]
        for entry in entries { counts[entry, default: 0] += 1 }
        var names: Set<String> = []
        for entry in entries where counts.removeValue(forKey: entry) ?? 0 > 1 && anchorNames[entry.value] == nil {
            guard YAMLWriter.renderInFlowStyle(entry.value).count >= Self.minAnchoredValueLength else { continue }
            let name: String = NameSanitizer.uniqueName(entry.key.replacing("_", with: "-")) { names.contains($0) }
            anchorNames[entry.value] = names.insert(name).memberAfterInsert
        }
    }

    /// The anchor (`&name`) on a value's first use and the alias (`*name`) afterwards, or nil if it is not repeated.
    mutating func anchorOrAlias(_ value: Setting) -> (text: String, isReference: Bool)? {
        guard let name = anchorNames[value] else { return nil }
        return writtenAnchors.insert(name).inserted ? ("&\(name)", false) : ("*\(name)", true)
    }
}
