import ApusConfiguration

/// Assigns YAML anchors to long values that several routes share.
struct YAMLAnchorAssigner {
    private static let minAnchoredValueLength = 36

    private var anchorNames: [(value: Setting, name: String)] = []
    private var writtenAnchors: Set<String> = []

    /// Finds the repeated values in the routes.
    init(_ routes: [ImportedRoute]) {
        var counted: [(key: String, value: Setting, count: Int)] = []
        var indicesByText: [String: [Int]] = [:]
        for entry in routes.flatMap(\.settings.entries) {
            let text: String = YAMLWriter.renderInFlowStyle(entry.value)
            guard text.count >= Self.minAnchoredValueLength else { continue }
            if let index = indicesByText[entry.key + text]?.first(where: { counted[$0].value == entry.value }) {
                counted[index].count += 1
            } else {
                indicesByText[entry.key + text, default: []].append(counted.count)
                counted.append((entry.key, entry.value, 1))
            }
        }
        for found in counted where found.count > 1 {
            let name = found.key.replacing("_", with: "-")
            anchorNames.append((found.value, NameSanitizer.uniqueName(name, taken: anchorNames.map(\.name))))
        }
    }

    /// The anchor (`&name`) on a value's first use and the alias (`*name`) afterwards, or nil if it is not repeated.
    mutating func anchorOrAlias(_ value: Setting) -> (text: String, isReference: Bool)? {
        guard let name = anchorNames.first(where: { $0.value == value })?.name else { return nil }
        return writtenAnchors.insert(name).inserted ? ("&\(name)", false) : ("*\(name)", true)
    }
}
