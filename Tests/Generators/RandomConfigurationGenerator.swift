package import ApusConfiguration
import ConfigurationReader
package import TestSupport

/// Generates random configurations from all declared keys.
///
/// The declarations give the structure. Parser errors then guide the choice of scalars and the repairs, until the
/// configuration is valid. Values that are rejected repeatedly are removed.
package struct RandomConfigurationGenerator {
    /// A valid configuration.
    package struct Result: Sendable {
        /// The source tree.
        package let draft: YAMLDraft
        /// The parsed configuration.
        package let configuration: Configuration
    }

    /// The maximum number of rounds that fill in scalars or repair the draft.
    private static let maxRounds = 80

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
        let others = TopLevelKeys.root.map(\.name).filter {
            !["listeners", "pools", "maps"].contains($0)
        }
        top += others.filter { _ in generator.chance(15) }
        let entries = top.compactMap { key -> YAMLDraft.Entry? in
            guard !self.host.excludedKeys.contains(key) else { return nil }
            return YAMLDraft.Entry(key: key, value: self.randomNode(key, &generator))
        }
        self.draft = .mapping(entries)
    }

    /// Generates the subtree for a key, given its ``ConfigurationKeys`` path.
    private func randomNode(_ schemaPath: String, _ generator: inout FuzzInputGenerator) -> YAMLDraft {
        ConfigurationKeys.types[schemaPath].map { self.randomNode($0, at: schemaPath, &generator) } ?? .nothing
    }

    /// Generates a value of a type, with null in place of each scalar.
    private func randomNode(
        _ type: ConfigurationKey.ValueType,
        at schemaPath: String,
        _ generator: inout FuzzInputGenerator
    ) -> YAMLDraft {
        switch type {
        case .section:
            return self.section(ConfigurationKeys.keys(below: schemaPath), schemaPath, &generator)
        case .named(let entry):
            let names: [String] = self.names[schemaPath] ?? self.names(at: schemaPath, &generator)
            return .mapping(names.map { .init(key: $0, value: self.randomNode(entry, at: schemaPath, &generator)) })
        case .list(let element), .explicitList(let element):
            let hasSections: Bool = !ConfigurationKeys.elementKeys(of: schemaPath).isEmpty
            if hasSections, generator.chance(50) { return self.randomNode(element, at: schemaPath, &generator) }
            let last: Int = generator.below(hasSections ? 5 : 2)
            return .list((0...last).map { _ in self.randomNode(element, at: schemaPath, &generator) })
        case .either(let first, let second):
            // The second alternative is the one with more detail.
            return self.randomNode(generator.chance(15) ? first : second, at: schemaPath, &generator)
        default:
            return .nothing
        }
    }

    /// One or two names for a mapping whose keys are names.
    private func names(at schemaPath: String, _ generator: inout FuzzInputGenerator) -> [String] {
        if schemaPath.hasSuffix(".maps"), !self.values.maps.isEmpty { return [generator.element(self.values.maps)] }
        if schemaPath.hasSuffix(".error_pages") { return [generator.element(["404", "429", "5xx"])] }
        if schemaPath.hasSuffix(".cache.ttl") { return [generator.element(["200", "2xx", "200-404"])] }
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
                let isList = !ConfigurationKeys.elementKeys(of: YAMLDraft.path(schemaPath, $0)).isEmpty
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
                if self.fillScalars(error.errors, &generator) { continue }
                var seen: Set<String> = []
                // Go backwards, because removing an element changes the paths of later ones.
                for error in error.errors.reversed() where seen.insert(error.keyPath).inserted {
                    self.correct(error.keyPath, RepairHint(error.message), &generator)
                }
            }
        }
        return nil
    }

    /// Replaces each null for which an error asks for a scalar; returns false if there is none.
    private mutating func fillScalars(_ errors: [ConfigurationError], _ generator: inout FuzzInputGenerator) -> Bool {
        var hasChanged: Bool = false
        for error in errors where error.message.contains(", got nothing") {
            guard case .value(let words) = RepairHint(error.message), self.draft[error.keyPath] == .nothing,
                let value = self.values.value(for: words, at: error.keyPath, &generator)
            else { continue }
            self.draft.change(at: error.keyPath) { _ in value }
            hasChanged = true
        }
        return hasChanged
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
            ConfigurationKeys.elementKeys(of: YAMLDraft.path(Self.schemaPath(of: path), $0)).count > 2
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
        let known = ConfigurationKeys.keys(below: schemaPath)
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
        let section = self.section(ConfigurationKeys.keys(below: parts[0]), parts[0], &generator)
        self.draft.change(at: path) { _ in section }
    }

    /// Strips names and list indices from a path to get its ``ConfigurationKeys`` form.
    package static func schemaPath(of path: String) -> String {
        var schemaPath = ""
        for part in path.replacing(#/\[\d+\]/#, with: "").split(separator: ".") {
            let next = YAMLDraft.path(schemaPath, String(part))
            // Any segment that is not a known key is a name.
            if ConfigurationKeys.types[next] != nil { schemaPath = next }
        }
        return schemaPath
    }
}
