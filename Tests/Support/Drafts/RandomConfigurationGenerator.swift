package import ApusConfiguration

/// Generates random configurations from all keys that the parser knows.
///
/// Parser errors guide the repairs until the configuration is valid. Values that are rejected repeatedly are removed.
package struct RandomConfigurationGenerator {
    /// A valid configuration.
    package struct Result: Sendable {
        /// The source tree.
        package let draft: YAMLDraft
        /// The parsed configuration.
        package let configuration: Configuration
    }

    /// The maximum number of repair rounds.
    private static let maxRounds = 40

    private let host: FuzzEnvironment
    private let checkRegex: (String) -> String?
    private var values: RandomValueGenerator
    private var draft = YAMLDraft.mapping([])
    /// The required entry names of each section.
    private var names: [String: [String]] = [:]
    /// The number of times the parser has rejected each path.
    private var rejections: [String: Int] = [:]

    /// Creates a generator.
    ///
    /// - Parameters:
    ///   - host: The resources that configurations may refer to.
    ///   - checkRegex: Returns the error in a regex, if any.
    package init(host: FuzzEnvironment, checkRegex: @escaping (String) -> String?) {
        self.host = host
        self.checkRegex = checkRegex
        self.values = RandomValueGenerator(host: host)
    }

    /// Generates a configuration with the named pools.
    package mutating func make(pools: [String] = ["a", "b", "c"], _ generator: inout FuzzInputGenerator) throws
        -> Result
    {
        for _ in 0..<20 {
            self.begin(pools: pools, &generator)
            if let result = self.corrected(&generator),
                result.configuration.listeners.map(\.name) == self.host.listeners,
                result.configuration.pools.map(\.name) == pools
            {
                return result
            }
        }
        throw ConfigurationGeneratorError(text: "no valid configuration found: \(self.draft.yaml)")
    }

    // MARK: Generation

    private mutating func begin(pools: [String], _ generator: inout FuzzInputGenerator) {
        self.rejections = [:]
        self.draft = .mapping([])
        self.values.maps = generator.chance(50) ? ["m", "n"] : []
        self.names = ["listeners": self.host.listeners, "pools": pools, "maps": self.values.maps]
        var top = ["listeners", "pools"] + (self.values.maps.isEmpty ? [] : ["maps"])
        let others = (ConfigurationKeys.schemas[""]?.keys ?? []).filter {
            !["listeners", "pools", "maps"].contains($0)
        }
        top += others.filter { _ in generator.chance(15) }
        let entries = top.compactMap { key -> YAMLDraft.Entry? in
            guard !self.host.excludedKeys.contains(key) else { return nil }
            return YAMLDraft.Entry(key: key, value: self.randomNode(key, &generator))
        }
        self.draft = .mapping(entries)
    }

    private func mapping(of names: [String], at schemaPath: String, _ generator: inout FuzzInputGenerator) -> YAMLDraft
    {
        .mapping(
            names.map {
                YAMLDraft.Entry(
                    key: $0,
                    value: self.section(ConfigurationKeys.schemas[schemaPath]?.named ?? [], schemaPath, &generator)
                )
            }
        )
    }

    /// Generates the subtree for a key, given its ``ConfigurationKeys`` path.
    private func randomNode(_ schemaPath: String, _ generator: inout FuzzInputGenerator) -> YAMLDraft {
        if let names = self.names[schemaPath] { return self.mapping(of: names, at: schemaPath, &generator) }
        guard let known = ConfigurationKeys.schemas[schemaPath] else { return .nothing }
        var ways: [(inout FuzzInputGenerator) -> YAMLDraft] = []
        if !known.keys.isEmpty { ways.append { self.section(known.keys, schemaPath, &$0) } }
        if !known.named.isEmpty {
            ways.append { self.mapping(of: self.names(at: schemaPath, &$0), at: schemaPath, &$0) }
        }
        if !known.listed.isEmpty {
            ways.append { generator in
                .list((0...generator.below(5)).map { _ in self.section(known.listed, schemaPath, &generator) })
            }
        }
        if let value = known.value, ways.isEmpty || generator.chance(15) {
            return self.randomValue(value, at: schemaPath, &generator)
        }
        return ways.isEmpty ? .nothing : generator.element(ways)(&generator)
    }

    /// Generates a value that contains no configuration keys.
    private func randomValue(
        _ value: ConfigurationKeys.Value?,
        at schemaPath: String,
        _ generator: inout FuzzInputGenerator
    ) -> YAMLDraft {
        switch value {
        case .single(let words): self.values.value(for: words, at: schemaPath, &generator) ?? .nothing
        case .list(let element):
            .list((0...generator.below(2)).map { _ in self.randomValue(element, at: schemaPath, &generator) })
        case .names(let value):
            .mapping(
                self.names(at: schemaPath, &generator).map {
                    YAMLDraft.Entry(key: $0, value: self.randomValue(value, at: schemaPath, &generator))
                }
            )
        case nil: .nothing
        }
    }

    /// One or two names for a mapping whose keys are names.
    private func names(at schemaPath: String, _ generator: inout FuzzInputGenerator) -> [String] {
        if schemaPath.hasSuffix(".maps"), !self.values.maps.isEmpty { return [generator.element(self.values.maps)] }
        if schemaPath.hasSuffix(".error_pages") { return [generator.element(["404", "429", "5xx"])] }
        return Set([generator.element(FuzzVocabulary.keys), generator.element(FuzzVocabulary.names)]).sorted()
    }

    /// A mapping with some of these keys.
    private func section(_ keys: [String], _ schemaPath: String, _ generator: inout FuzzInputGenerator) -> YAMLDraft {
        let keys = keys.filter { !self.host.excludedKeys.contains(YAMLDraft.path(schemaPath, $0)) }
        // Usually pick few keys, so that they do not mask each other. Sometimes pick many, to test their interaction.
        let share = keys.count < 5 ? 60 : generator.chance(60) ? max(15, 400 / keys.count) : 40
        return .mapping(
            keys.filter {
                // Lists are favored, except rate limits, which would reject most requests.
                let isList = ConfigurationKeys.schemas[YAMLDraft.path(schemaPath, $0)]?.listed.isEmpty == false
                return generator.chance(isList && $0 != "rate_limit" ? 60 : share)
            }
            .map { YAMLDraft.Entry(key: $0, value: self.randomNode(YAMLDraft.path(schemaPath, $0), &generator)) }
        )
    }

    // MARK: Correction

    /// Repairs the draft until it parses; nil if it never does.
    private mutating func corrected(_ generator: inout FuzzInputGenerator) -> Result? {
        for _ in 0..<Self.maxRounds {
            do throws(ConfigurationErrors) {
                let configuration = try Configuration.load(
                    yaml: self.draft.yaml,
                    file: "draft.yaml",
                    checkRegex: self.checkRegex,
                    checkFile: self.host.problems(of:)
                )
                return Result(draft: self.draft, configuration: configuration)
            } catch {
                var seen: Set<String> = []
                // Go backwards, because removing an element changes the paths of later ones.
                for error in error.errors.reversed() where seen.insert(error.keyPath).inserted {
                    self.correct(error.keyPath, RepairHint(error.message), &generator)
                }
            }
        }
        return nil
    }

    private mutating func correct(_ path: String, _ hint: RepairHint, _ generator: inout FuzzInputGenerator) {
        let count = self.rejections[path, default: 0] + 1
        self.rejections[path] = count
        guard count < 3 || count == 3 && generator.chance(30) else {
            // If a required key cannot be satisfied, remove its parent.
            self.rejections[path] = 0
            let parent = path.lastIndex(of: ".").map { String(path[..<$0]) } ?? ""
            self.remove(self.draft[path] == nil ? parent : path, &generator)
            return
        }
        switch hint {
        case .key: self.add(path, &generator)
        case .keys(let keys, isUnknown: true): self.replaceKey(path, by: keys, &generator)
        case .keys(let keys, isUnknown: false):
            let section = self.section(keys, Self.schemaPath(of: path), &generator)
            self.draft.change(at: path) { _ in section }
        case .names:
            let names = self.names[path] ?? self.names(at: path, &generator)
            self.draft.change(at: path) { _ in .mapping(names.map { YAMLDraft.Entry(key: $0, value: .nothing) }) }
        case .list: self.draft.change(at: path) { _ in .list((0...generator.below(2)).map { _ in .nothing }) }
        case .value(let words):
            guard let value = self.values.value(for: words, at: path, &generator) else {
                self.rejections[path] = 3
                return self.remove(path, &generator)
            }
            // Some errors are about the key, which is a name here.
            if count > 1, generator.chance(50), case .text(let name) = value {
                self.draft.rename(path, to: name)
            } else {
                self.draft.change(at: path) { _ in value }
            }
        case .one(let keys):
            let container =
                keys.contains { self.draft[YAMLDraft.path(path, $0)] != nil } ? path : self.draft.parent(of: path) ?? ""
            self.keepOne(
                of: keys.filter { self.draft[YAMLDraft.path(container, $0)] != nil },
                at: container,
                &generator
            )
        case .condition(let route): self.addCondition(YAMLDraft.path(route, "match"), &generator)
        case .none: self.remove(path, &generator)
        case .other(let message): self.replace(path, message, &generator)
        }
    }

    /// Replaces a key that belongs to another kind of listener or check.
    private mutating func replaceKey(_ path: String, by keys: [String], _ generator: inout FuzzInputGenerator) {
        let parent = self.draft.parent(of: path) ?? ""
        let schemaPath = Self.schemaPath(of: parent)
        let keys = keys.filter { !self.host.excludedKeys.contains(YAMLDraft.path(schemaPath, $0)) }
        let other = keys.isEmpty ? nil : generator.element(keys)
        if let other, self.draft[YAMLDraft.path(parent, other)] == nil {
            self.draft.change(at: path) { _ in .nothing }
            self.draft.rename(path, to: other)
        } else {
            self.draft.remove(path)
        }
    }

    private mutating func keepOne(of keys: [String], at path: String, _ generator: inout FuzzInputGenerator) {
        guard !keys.isEmpty else { return }
        let rich = keys.filter {
            (ConfigurationKeys.schemas[YAMLDraft.path(Self.schemaPath(of: path), $0)]?.listed.count ?? 0) > 2
        }
        let kept = generator.element(rich.isEmpty || generator.chance(20) ? keys : rich)
        for key in keys where key != kept { self.draft.remove(YAMLDraft.path(path, key)) }
    }

    /// Adds a condition to an unconditional route.
    private mutating func addCondition(_ path: String, _ generator: inout FuzzInputGenerator) {
        self.draft.remove(path)
        self.add(path, &generator)
        if case .mapping(let entries)? = self.draft[path], !entries.isEmpty { return }
        let key = generator.element(["path_prefix", "path_regex", "methods"])
        let value = self.randomNode(YAMLDraft.path(Self.schemaPath(of: path), key), &generator)
        self.draft.change(at: path) { _ in .mapping([YAMLDraft.Entry(key: key, value: value)]) }
    }

    /// Adds a key that is missing.
    private mutating func add(_ path: String, _ generator: inout FuzzInputGenerator) {
        let parent = path.lastIndex(of: ".").map { String(path[..<$0]) } ?? ""
        let key = String(path.dropFirst(parent.isEmpty ? 0 : parent.count + 1))
        let value = self.randomNode(Self.schemaPath(of: path), &generator)
        self.draft.change(at: parent) { draft in
            guard case .mapping(let entries) = draft else { return draft }
            return .mapping(entries + [YAMLDraft.Entry(key: key, value: value)])
        }
    }

    /// Handles an error that suggests no value: adds or removes a key of a mapping, or renames or removes any other
    /// node.
    private mutating func replace(_ path: String, _ message: String, _ generator: inout FuzzInputGenerator) {
        guard case .mapping(let entries)? = self.draft[path] else {
            if generator.chance(50), case .text(let name) = self.values.value(for: message, at: path, &generator) {
                self.draft.rename(path, to: name)
            } else {
                self.remove(path, &generator)
            }
            return
        }
        let schemaPath = Self.schemaPath(of: path)
        let known = ConfigurationKeys.schemas[schemaPath].map { $0.keys + $0.named + $0.listed } ?? []
        let others = known.filter { key in
            !entries.contains { $0.key == key } && !self.host.excludedKeys.contains(YAMLDraft.path(schemaPath, key))
        }
        let words = Set(message.split { !$0.isLetter && $0 != "_" }.map(String.init))
        let meant = others.filter(words.contains)
        if !meant.isEmpty, generator.chance(80) {
            self.add(YAMLDraft.path(path, generator.element(meant)), &generator)
        } else if let entry = entries.isEmpty ? nil : generator.element(entries) {
            self.draft.remove(YAMLDraft.path(path, entry.key))
        } else {
            self.remove(path, &generator)
        }
    }

    /// Removes a node, or regenerates it if it is required.
    private mutating func remove(_ path: String, _ generator: inout FuzzInputGenerator) {
        let parts = path.split(separator: ".").map(String.init)
        guard parts.count <= 2, let names = self.names[parts.first ?? ""], names.contains(parts.last ?? "") else {
            self.draft.remove(path)
            return
        }
        let schemaPath = ConfigurationKeys.schemas[parts[0]]?.named ?? []
        let section = self.section(schemaPath, parts[0], &generator)
        self.draft.change(at: path) { _ in section }
    }

    /// Strips names and list indices from a path to get its ``ConfigurationKeys`` form.
    package static func schemaPath(of path: String) -> String {
        var schemaPath = ""
        for part in path.replacing(#/\[\d+\]/#, with: "").split(separator: ".") {
            let next = YAMLDraft.path(schemaPath, String(part))
            // Any segment that is not a known key is a name.
            if ConfigurationKeys.schemas[next] != nil { schemaPath = next }
        }
        return schemaPath
    }
}
