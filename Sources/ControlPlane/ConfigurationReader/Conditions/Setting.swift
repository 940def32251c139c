/// A value in a generated Apus configuration.
package indirect enum Setting: Hashable, Sendable {
    /// A scalar value, stored as a string.
    case text(String)
    case list([Setting])
    case mapping(Settings)

    /// The scalar's string; nil for a list or mapping.
    package var text: String? { if case .text(let text) = self { text } else { nil } }
    /// The elements of a list, or the value itself as the only one.
    package var elements: [Setting] { if case .list(let elements) = self { elements } else { [self] } }
    /// All strings in the setting, recursively.
    package var allStrings: [String] {
        switch self {
        case .text(let text): [text]
        case .list(let elements): elements.flatMap(\.allStrings)
        case .mapping(let settings): settings.entries.flatMap(\.value.allStrings)
        }
    }
    /// The mapping's entries; empty for a scalar or list.
    package var settings: Settings { if case .mapping(let settings) = self { settings } else { Settings() } }
}

extension Setting: ExpressibleByStringLiteral, ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral {
    package init(stringLiteral value: String) { self = .text(value) }
    package init(integerLiteral value: Int) { self = .text("\(value)") }
}

extension Setting: ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral {
    package init(arrayLiteral elements: Setting...) { self = .list(elements) }
    package init(dictionaryLiteral elements: (String, Setting)...) {
        self = .mapping(Settings(entries: elements.map { Settings.Entry(key: $0.0, value: $0.1) }))
    }
}

/// An ordered mapping in a generated configuration.
package struct Settings: Hashable, Sendable {
    /// A key and its value.
    package struct Entry: Hashable, Sendable {
        package var key: String
        package var value: Setting

        package init(key: String, value: Setting) { (self.key, self.value) = (key, value) }
    }

    /// The entries, whose keys are unique.
    package var entries: [Entry]

    package init(entries: [Entry] = []) { self.entries = entries }

    package var isEmpty: Bool { entries.isEmpty }

    /// The value at a path of keys such as `timeouts.response`.
    ///
    /// Setting it creates the mappings around it; setting nil removes it.
    package subscript(path: String) -> Setting? {
        get {
            // Most lookups find nothing under the first key, and need no split.
            let first: Substring.UTF8View = path.utf8.prefix { $0 != UInt8(ascii: ".") }
            guard first.isEmpty || entries.contains(where: { $0.key.utf8.elementsEqual(first) }) else { return nil }
            return self[Self.keys(of: path)]
        }
        set { self[Self.keys(of: path)] = newValue }
    }

    private static func keys(of path: String) -> [String] {
        path.utf8.split(separator: UInt8(ascii: "."), maxSplits: DynamicConfigCostLimits.maxKeyDepth).map {
            String(Substring($0))
        }
    }

    /// The value at a path whose keys may contain dots, such as header names.
    package subscript(path: [String]) -> Setting? {
        get {
            guard let first = path.first, let value = entries.first(where: { $0.key == first })?.value else {
                return nil
            }
            return path.count == 1 ? value : value.settings[Array(path.dropFirst())]
        }
        set {
            guard let first = path.first else { return }
            let index = entries.firstIndex { $0.key == first }
            var value = newValue
            if path.count > 1 {
                var inner = index.map { entries[$0].value.settings } ?? Settings()
                inner[Array(path.dropFirst())] = newValue
                value = inner.isEmpty ? nil : .mapping(inner)
            }
            switch (index, value) {
            case (let index?, let value?): entries[index].value = value
            case (let index?, nil): entries.remove(at: index)
            case (nil, let value?): entries.append(Entry(key: first, value: value))
            case (nil, nil): break
            }
        }
    }

    package mutating func append(_ values: [Setting], to path: [String]) {
        let all = (self[path]?.elements ?? []) + values
        self[path] = all.count == 1 ? all[0] : .list(all)
    }

    /// Recursively adds the entries of `other` that are missing here.
    package mutating func addMissingEntries(from other: Settings) {
        for entry in other.entries {
            guard let index = entries.firstIndex(where: { $0.key == entry.key }) else {
                entries.append(entry)
                continue
            }
            if case .mapping(var own) = entries[index].value, case .mapping(let more) = entry.value {
                own.addMissingEntries(from: more)
                entries[index].value = .mapping(own)
            }
        }
    }
}
