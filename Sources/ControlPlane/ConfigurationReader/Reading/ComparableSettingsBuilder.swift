import ApusConfiguration
import Base

/// Flattens a valid configuration into its ``ComparableSettings``.
///
/// Key paths end before the keys that users choose, such as header names or the entries of a map, which may be secret.
struct ComparableSettingsBuilder {
    private typealias ValueType = ConfigurationKey.ValueType

    /// The treatment of secrets while a value is rendered, and what was found in the value.
    private struct Rendering {
        var revealsSecrets: Bool = false
        var hasSecret: Bool = false
        var isConfidential: Bool = false

        /// Records a secret, and returns whether to hide it.
        mutating func hidesSecret() -> Bool {
            hasSecret = true
            return !revealsSecrets
        }
    }

    /// The sections with named items, and the keys that are declared for an item.
    private static let namedSections: KeyValuePairs<String, [ConfigurationKey]> = [
        "listeners": ListenerKeys.listener, "pools": PoolKeys.pool, "maps": [],
    ]
    /// The other sections that are compared; the remaining ones describe the host.
    ///
    /// Each of their keys is one entry, even if it has nested keys. Members must agree on that layout.
    private static let plainSections: Set<String> = ["certificates", "drain", "resolver", "traces"]
    /// The keys of listeners and pools that hold the node's own name or addresses.
    private static let localKeys: Set<String> = ["address", "socket", "source_addresses", "via"]
    /// The value of an item.
    private static let present: String = "(set)"

    private let pools: [String: Pool]
    private let secrets: SecretTracker
    private var settings: ComparableSettings = ComparableSettings()

    static func build(_ root: ConfigurationTree, pools: [Pool], secrets: SecretTracker) -> ComparableSettings {
        var builder: Self = Self(pools: Dictionary(pools.map { ($0.name, $0) }) { $1 }, secrets: secrets)
        let sections: [ConfigurationTree.Entry] = root.sortedEntries
        for (name, declarations) in namedSections {
            for item in sections.first(where: { $0.key == name })?.tree.sortedEntries ?? [] {
                let parent: Int = builder.append("\(name).\(item.key)", present, to: 0)
                builder.addKeys(of: item.tree, declarations, keys: [name, item.key], to: parent)
            }
        }
        for section in sections where plainSections.contains(section.key) {
            builder.add(section.tree, .section([]), named: section.key, keys: [section.key], to: 0)
        }
        return builder.settings
    }

    private init(pools: [String: Pool], secrets: SecretTracker) { (self.pools, self.secrets) = (pools, secrets) }

    /// Adds an entry, and returns the number by which its children refer to it.
    @discardableResult
    private mutating func append(_ key: String, _ value: String, isConfidential: Bool = false, to parent: Int) -> Int {
        var entry: ComparableSettings.Entry = ComparableSettings.Entry()
        (entry.parent, entry.key, entry.value, entry.isConfidential) = (parent, key, value, isConfidential)
        settings.entries.append(entry)
        return settings.entries.count
    }

    /// Adds the keys of a mapping; `keys` leads to the mapping from the root, and `prefix` from the parent.
    private mutating func addKeys(
        of tree: ConfigurationTree,
        _ declarations: [ConfigurationKey],
        prefix: String = "",
        keys: [String],
        to parent: Int
    ) {
        let isTopLevelItem: Bool = keys.count == 2
        let pool: Pool? = isTopLevelItem && keys[0] == "pools" ? pools[keys[1]] : nil
        for entry in tree.sortedEntries {
            let key: String = LegacyConfigurationNames.resolve(entry.key)
            if isTopLevelItem, Self.localKeys.contains(key) { continue }
            if key == "max_connections", pool?.hasOnlyLocalBackends == true { continue }
            if key == "backends", let pool {
                addBackends(of: pool, entry.tree, keys: keys + [key], to: parent)
            } else {
                let type: ValueType? = declarations.first { $0.name == key }?.type
                add(entry.tree, type, named: prefix + key, keys: keys + [key], to: parent)
            }
        }
    }

    private mutating func add(
        _ tree: ConfigurationTree,
        _ type: ValueType?,
        named name: String,
        keys: [String],
        to parent: Int
    ) {
        if let element = type?.listElement, element.sectionKeys != nil, tree.elements.contains(where: \.hasKeys) {
            for (index, item) in tree.elements.enumerated() {
                addItem(item, element, named: "\(name)[\(index)]", keys: keys, to: parent)
            }
        } else if let declarations = type?.sectionKeys, tree.hasKeys {
            addKeys(of: tree, declarations, prefix: name + ".", keys: keys, to: parent)
        } else {
            var rendering: Rendering = Rendering()
            let value: String = render(tree, type, keys: keys, &rendering)
            let position: Int = append(name, value, isConfidential: rendering.isConfidential, to: parent)
            guard rendering.hasSecret else { return }

            rendering.revealsSecrets = true
            settings.secretValues[position] = render(tree, type, keys: keys, &rendering)
        }
    }

    private mutating func addItem(
        _ tree: ConfigurationTree,
        _ type: ValueType,
        named name: String,
        keys: [String],
        to parent: Int
    ) {
        guard tree.hasKeys else { return add(tree, type, named: name, keys: keys, to: parent) }
        let item: Int = append(name, Self.present, to: parent)
        addKeys(of: tree, type.sectionKeys ?? [], keys: keys, to: item)
    }

    /// Adds the backends by name, so that neither their order nor their notation matters, and the external lists.
    private mutating func addBackends(of pool: Pool, _ tree: ConfigurationTree, keys: [String], to parent: Int) {
        // The order is the preference for the active backend.
        if pool.singleActive != nil {
            append("backends", "[\(pool.backends.map(\.name).joined(separator: ", "))]", to: parent)
        }
        for backend in pool.backends.sorted(by: { $0.name < $1.name }) {
            let item: Int = append("backends[\(backend.name)]", backend.address.canonical.text, to: parent)
            for case (let key, let value?) in backend.comparableOptions { append(key, value, to: item) }
        }
        let lists: [ConfigurationTree] = tree.elements.filter { element in
            element.hasKeys && !element.sortedEntries.contains { $0.key == "address" }
        }
        for (index, list) in lists.enumerated() {
            addItem(
                list,
                .section(PoolKeys.backendOrList),
                named: "backends[list \(index + 1)]",
                keys: keys,
                to: parent
            )
        }
    }

    /// Returns a value as one line.
    private func render(_ tree: ConfigurationTree, _ type: ValueType?, keys: [String], _ rendering: inout Rendering)
        -> String
    {
        switch tree.value {
        case .invalid:
            return Secrets.placeholder
        case .secret(let text):
            return rendering.hidesSecret() ? Secrets.placeholder : text
        case .plain(let text), .quoted(let text):
            if secrets.containsSecret(at: tree.location) || Self.isCredential(text, keys: keys) {
                return rendering.hidesSecret() ? Secrets.placeholder : text
            }
            let isPublic: Bool = Self.isPublic(text, keys: keys)
            if !isPublic { rendering.isConfidential = true }
            if text.containsURL, text.contains(where: { $0 == "@" || $0 == "?" }) {
                return rendering.hidesSecret() ? Self.withoutCredentials(url: text) : text
            }
            let isRate: Bool = keys == ["traces", "sample"] || keys == ["traces", "sample", "share"]
            let types: [ValueType] = type?.alternatives ?? (isRate ? [.rate] : isPublic ? [.boolean, .timeout] : [])
            return types.lazy.compactMap { $0.canonicalText(of: text, key: keys.last ?? "") }.first ?? text
        case .list(let elements):
            let texts: [String] = elements.map { render($0, type, keys: keys, &rendering) }
            // A list of one scalar or mapping may be written without the brackets.
            return texts.count == 1 && !elements[0].isList ? texts[0] : "[\(texts.joined(separator: ", "))]"
        case .mapping(let entries):
            let pairs: [String] = entries.map { entry in
                let isHidden: Bool = secrets.containsSecret(at: entry.keyLocation) && rendering.hidesSecret()
                var key: String = isHidden ? Secrets.placeholder : entry.key
                if keys.last == "error_pages" || keys.last == "ttl" { key = StatusSyntax.asClass(key) ?? key }
                if !Self.isPublic(key, keys: keys + [entry.key]) { rendering.isConfidential = true }
                return "\(key): " + render(entry.tree, type, keys: keys + [entry.key], &rendering)
            }
            // The first matching regex of a map wins.
            let isOrdered: Bool = keys.first == "maps" && keys.last == "regex"
            return "{\((isOrdered ? pairs : pairs.sorted()).joined(separator: ", "))}"
        }
    }

    private static func isPublic(_ text: String, keys: [String]) -> Bool {
        // Members exchange the paths of routes in their statistics anyway.
        let isRoutePath: Bool = keys.count == 5 && keys[3] == "match" && keys[4].hasPrefix("path")
        if isRoutePath { return true }
        return !SecretTracker.mayHoldSecret(keys) && !text.containsURL
            && !keys.dropFirst(2).contains(where: privateKeys.contains)
    }

    /// Replaces a URL's user information and query with a placeholder.
    private static func withoutCredentials(url: String) -> String {
        let base: Substring = url.prefix { $0 != "?" }
        // An `@` after the `?` may end a password.
        guard !url[base.endIndex...].contains("@") else { return Secrets.placeholder }
        return String(base[(base.lastIndex(of: "@") ?? base.startIndex)...]) + Secrets.placeholder
    }

    /// The keys with the arguments of a program or with personal data.
    private static let privateKeys: Set<String> = ["emails", "exec"]
    private static let credentialKeys: Set<String> = ["cookie", "send", "users"]
    private static let credentialWords: Set<Substring> = [
        "apikey", "authorization", "key", "password", "secret", "token",
    ]

    /// Whether a value that is written in the file itself is a password, token or the like.
    private static func isCredential(_ text: String, keys: [String]) -> Bool {
        guard keys.first != "maps", SecretTracker.mayHoldSecret(keys) else { return false }
        // The second key may be the name of a listener or pool.
        return keys.dropFirst(2).suffix(2).map { $0.lowercased() }.contains { key in
            credentialKeys.contains(key)
                || key.split { $0 == "_" || $0 == "-" }.contains(where: credentialWords.contains)
        }
    }
}

extension ConfigurationTree {
    /// The entries of a mapping, sorted by the current names of their keys.
    fileprivate var sortedEntries: [Entry] {
        guard case .mapping(let entries) = value else { return [] }
        return entries.sorted { LegacyConfigurationNames.resolve($0.key) < LegacyConfigurationNames.resolve($1.key) }
    }

    /// The elements of a list, or else the value itself.
    var elements: [ConfigurationTree] { if case .list(let elements) = value { elements } else { [self] } }

    fileprivate var isList: Bool { if case .list = value { true } else { false } }

    fileprivate var hasKeys: Bool { if case .mapping(let entries) = value { !entries.isEmpty } else { false } }
}

extension ConfigurationKey.ValueType {
    fileprivate var sectionKeys: [ConfigurationKey]? {
        switch self {
        case .section(let keys): keys
        case .either(let first, let second): first.sectionKeys ?? second.sectionKeys
        default: nil
        }
    }

    fileprivate var listElement: Self? {
        switch self {
        case .list(let element): element
        case .either(let first, let second): first.listElement ?? second.listElement
        default: nil
        }
    }

    /// Returns the standard spelling of a scalar; nil if the text needs no change or is not of this type.
    ///
    /// Members of different releases compare this text. The standard spelling of statuses and percentages is therefore
    /// the one that every release accepts under the key, and a text in that spelling stays as it is.
    fileprivate func canonicalText(of text: String, key: String) -> String? {
        switch self {
        case .boolean: ConfigurationTree.Value.plain(text).boolValue.map { "\($0)" }
        case .off: ConfigurationTree.Value.plain(text).boolValue == false ? "off" : nil
        case .duration: QuantitySyntax.parseDuration(text).map { QuantitySyntax.format($0) }
        case .size: QuantitySyntax.parseByteSize(text).map { QuantitySyntax.format(bytes: $0) }
        case .keyword(let names): names.first { $0 == LegacyConfigurationNames.resolve(text) }
        case .statuses: key.hasSuffix("statuses") ? StatusSyntax.asRange(text) : StatusSyntax.asClass(text)
        case .percentage(let syntax):
            syntax.parse(text).map { _ in text.prefix { $0 != "%" } + (syntax.isRatioElsewhere ? "%" : "") }
        default: nil
        }
    }
}

extension StatusSyntax {
    /// Rewrites a class such as `2xx` as a range; nil for any other text.
    fileprivate static func asRange(_ text: String) -> String? {
        text.lowercased().contains("x") ? parse(text).map { "\($0.lowerBound)-\($0.upperBound)" } : nil
    }

    /// Rewrites a range such as `500-599` as a class if possible; nil for any other text.
    fileprivate static func asClass(_ text: String) -> String? { text.contains("-") ? parse(text).map(format) : nil }
}

extension Pool {
    fileprivate var hasOnlyLocalBackends: Bool {
        backendSources.isEmpty && !backends.isEmpty && backends.allSatisfy(\.address.isLocalOnly)
    }
}

extension Pool.Backend {
    /// The backend's settings by key, with nil for those that are not set or not compared.
    fileprivate var comparableOptions: [(String, String?)] {
        var options: [(String, String?)] = [("weight", "\(weight)"), ("zone", zone)]
        if let maxConnections, !address.isLocalOnly { options.append(("max_connections", "\(maxConnections)")) }
        if backupLevel > 0 { options.append(("backup", "\(backupLevel)")) }
        if addressSelection != .all { options.append(("addresses", addressSelection.rawValue)) }
        switch checkTarget {
        case .port(let port)?: options.append(("check_port", "\(port)"))
        case .address(let target)?: options.append(("check_address", target.text))
        case nil: break
        }
        return options
    }
}
