import ApusConfiguration
import ConfigurationReader

/// Route or pool settings that remember which label set each key.
struct LabelDefinedSettings {
    private(set) var settings = Settings()
    /// Each label's name and the configuration key path that it set, in insertion order.
    private var sourceLabels: [(path: [String], name: String)] = []

    /// Sets the value at a configuration key path; `label` is the container label that it comes from, or empty.
    mutating func set(_ path: [String], _ value: Setting, fromLabel label: String = "") {
        settings[path] = value
        sourceLabels.append((path, label))
    }

    /// Appends a value from a container label to the list at a configuration key path.
    mutating func append(_ value: Setting, to path: [String], fromLabel label: String) {
        settings.append([value], to: path)
        sourceLabels.append((path, label))
    }

    /// Replaces a setting's value.
    ///
    /// Errors in the new value are still reported against the label that set the original.
    mutating func replaceValue(at path: [String], with value: Setting?) { settings[path] = value }

    /// Removes the keys that a label set and returns their paths.
    mutating func removeKeys(setByLabel label: String) -> [[String]] {
        let paths = sourceLabels.filter { $0.name == label }.map(\.path)
        // Remove the values but keep the label in `sourceLabels`, because validation errors identify labels by their index there.
        for path in paths { settings[path] = nil }
        return paths
    }

    /// The settings as a YAML tree for validation.
    ///
    /// Each value's line number identifies the container label that set it.
    var tree: ConfigurationTree { ConfigurationTree(.mapping(settings), locating: sourceLocation) }

    /// The name of the first label that set a value; nil if no label did.
    var firstSourceLabelName: String? { sourceLabels.first { !$0.name.isEmpty }?.name }

    /// Returns the container label that set the value at a validation error's location, or nil if no label set it.
    func sourceLabelName(at location: SourceLocation) -> String? {
        guard sourceLabels.indices.contains(location.line - 1) else { return nil }
        let name = sourceLabels[location.line - 1].name
        return name.isEmpty ? nil : name
    }

    /// Returns a source location whose line number identifies the container label that set this key, or else a key below it.
    private func sourceLocation(ofKeyPath path: [String]) -> SourceLocation {
        guard !path.isEmpty else { return SourceLocation(line: 0, column: 1) }
        let index =
            sourceLabels.lastIndex { path.starts(with: $0.path) } ?? sourceLabels.firstIndex {
                $0.path.starts(with: path)
            } ?? -1
        return SourceLocation(line: index + 1, column: 1)
    }
}
