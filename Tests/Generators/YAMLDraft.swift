/// An editable configuration tree that can be serialized as YAML.
package indirect enum YAMLDraft: Sendable, Equatable {
    /// A key with its value.
    package struct Entry: Sendable, Equatable {
        package var key: String
        package var value: YAMLDraft
    }

    /// A scalar.
    case text(String)
    /// A scalar that is always quoted, so that it is not read as a number.
    case quoted(String)
    case list([YAMLDraft])
    /// An ordered mapping.
    case mapping([Entry])

    /// A null value, which makes the parser report the expected type.
    package static let nothing = YAMLDraft.text("~")

    /// A mapping of some keys and values.
    package static func keys(_ entries: KeyValuePairs<String, YAMLDraft>) -> YAMLDraft {
        .mapping(entries.map { Entry(key: $0.key, value: $0.value) })
    }

    // MARK: Paths

    /// Appends a key to a path, in the format used by errors.
    package static func path(_ path: String, _ key: String) -> String { path.isEmpty ? key : "\(path).\(key)" }

    /// The node at an error path, if any.
    package subscript(path: String) -> YAMLDraft? {
        var found: YAMLDraft?
        _ = self.changed(at: path, from: "") { draft in
            found = draft
            return draft
        }
        return found
    }

    /// Replaces or removes the node at a path.
    ///
    /// Returns false if there is none.
    @discardableResult
    package mutating func change(at path: String, _ body: (YAMLDraft) -> YAMLDraft?) -> Bool {
        switch self.changed(at: path, from: "", body) {
        case .elsewhere: return false
        case .removed: self = .mapping([])
        case .changed(let draft): self = draft
        }
        return true
    }

    /// Removes the node at a path.
    @discardableResult
    package mutating func remove(_ path: String) -> Bool { self.change(at: path) { _ in nil } }

    /// Renames the key at a path.
    package mutating func rename(_ path: String, to name: String) {
        guard let parent = self.parent(of: path) else { return }
        self.change(at: parent) { draft in
            guard case .mapping(var entries) = draft, !entries.contains(where: { $0.key == name }) else { return draft }
            for index in entries.indices where Self.path(parent, entries[index].key) == path {
                entries[index].key = name
            }
            return .mapping(entries)
        }
    }

    /// The path of the mapping or list that has an element at a path.
    package func parent(of path: String) -> String? {
        var parent: String?
        self.visit { currentPath, draft in
            guard path.count > currentPath.count, path.hasPrefix(currentPath) else { return }
            let isDirect =
                switch draft {
                case .mapping(let entries): entries.contains { Self.path(currentPath, $0.key) == path }
                case .list(let elements): elements.indices.contains { "\(currentPath)[\($0)]" == path }
                case .text, .quoted: false
                }
            if isDirect { parent = currentPath }
        }
        return parent
    }

    /// Calls a closure with everything in the tree, each with its path.
    package func visit(at path: String = "", _ body: (String, YAMLDraft) -> Void) {
        body(path, self)
        switch self {
        case .text, .quoted: break
        case .list(let elements):
            for (index, element) in elements.enumerated() { element.visit(at: "\(path)[\(index)]", body) }
        case .mapping(let entries):
            for entry in entries { entry.value.visit(at: Self.path(path, entry.key), body) }
        }
    }

    private enum Change {
        case elsewhere
        case removed
        case changed(YAMLDraft)
    }

    private func changed(at path: String, from currentPath: String, _ body: (YAMLDraft) -> YAMLDraft?) -> Change {
        if path == currentPath { return body(self).map(Change.changed) ?? .removed }
        guard path.hasPrefix(currentPath) else { return .elsewhere }
        switch self {
        case .text, .quoted: return .elsewhere
        case .list(var elements):
            for index in elements.indices {
                switch elements[index].changed(at: path, from: "\(currentPath)[\(index)]", body) {
                case .elsewhere: continue
                case .removed: elements.remove(at: index)
                case .changed(let draft): elements[index] = draft
                }
                return .changed(.list(elements))
            }
        case .mapping(var entries):
            for index in entries.indices {
                switch entries[index].value.changed(at: path, from: Self.path(currentPath, entries[index].key), body) {
                case .elsewhere: continue
                case .removed: entries.remove(at: index)
                case .changed(let draft): entries[index].value = draft
                }
                return .changed(.mapping(entries))
            }
        }
        return .elsewhere
    }

    // MARK: Text

    /// The YAML document, with one line per top-level key.
    package var document: String {
        guard case .mapping(let entries) = self else { return self.yaml }
        return entries.map { "\($0.key): \($0.value.yaml)\n" }.joined()
    }

    /// The YAML in single-line flow style.
    package var yaml: String {
        switch self {
        case .text(let text): Self.isPlain(text) ? text : Self.quote(text)
        case .quoted(let text): Self.quote(text)
        case .list(let elements): "[\(elements.map(\.yaml).joined(separator: ", "))]"
        case .mapping(let entries):
            "{\(entries.map { "\(Self.quote($0.key)): \($0.value.yaml)" }.joined(separator: ", "))}"
        }
    }

    private static func isPlain(_ text: String) -> Bool {
        text == "~"
            || !text.isEmpty && text.utf8.allSatisfy { (0x30...0x39).contains($0) || (0x61...0x7A).contains($0) }
    }

    private static func quote(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": quoted += "\\\(scalar)"
            case _ where scalar.value < 0x20 || scalar.value == 0x7F:
                let digits = String(scalar.value, radix: 16)
                quoted += "\\x" + String(repeating: "0", count: 2 - digits.count) + digits
            default: quoted.unicodeScalars.append(scalar)
            }
        }
        return quoted + "\""
    }
}
