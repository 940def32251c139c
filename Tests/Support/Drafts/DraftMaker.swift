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
    private static let roundsMax = 40

    private let host: FuzzEnvironment
    private let checkRegex: (String) -> String?
    private var values: RandomValueGenerator
    private var draft = YAMLDraft.mapping([])
    /// The required entry names of each section.
    private var names: [String: [String]] = [:]
    /// The number of times the parser has rejected each path.
    private var refusals: [String: Int] = [:]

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
    package mutating func make(pools: [String] = ["a", "b", "c"], _ maker: inout FuzzInputGenerator) throws -> Result {
        for _ in 0..<20 {
            self.begin(pools: pools, &maker)
            if let result = self.corrected(&maker), result.configuration.listeners.map(\.name) == self.host.listeners,
                result.configuration.pools.map(\.name) == pools
            {
                return result
            }
        }
        throw ConfigurationGeneratorError(text: "no valid configuration found: \(self.draft.yaml)")
    }

    // MARK: Generation

    private mutating func begin(pools: [String], _ maker: inout FuzzInputGenerator) {
        self.refusals = [:]
        self.draft = .mapping([])
        self.values.maps = maker.chance(50) ? ["m", "n"] : []
        self.names = ["listeners": self.host.listeners, "pools": pools, "maps": self.values.maps]
        var top = ["listeners", "pools"] + (self.values.maps.isEmpty ? [] : ["maps"])
        let others = (ConfigurationKeys.forms[""]?.keys ?? []).filter { !["listeners", "pools", "maps"].contains($0) }
        top += others.filter { _ in maker.chance(15) }
        let entries = top.compactMap { key -> YAMLDraft.Entry? in
            guard !self.host.without.contains(key) else { return nil }
            return YAMLDraft.Entry(key: key, value: self.grown(key, &maker))
        }
        self.draft = .mapping(entries)
    }

    private func mapping(of names: [String], at form: String, _ maker: inout FuzzInputGenerator) -> YAMLDraft {
        .mapping(
            names.map {
                YAMLDraft.Entry(key: $0, value: self.section(ConfigurationKeys.forms[form]?.named ?? [], form, &maker))
            }
        )
    }

    /// Generates the subtree for a key, given its ``ConfigurationKeys`` path.
    private func grown(_ form: String, _ maker: inout FuzzInputGenerator) -> YAMLDraft {
        if let names = self.names[form] { return self.mapping(of: names, at: form, &maker) }
        guard let known = ConfigurationKeys.forms[form] else { return .nothing }
        var ways: [(inout FuzzInputGenerator) -> YAMLDraft] = []
        if !known.keys.isEmpty { ways.append { self.section(known.keys, form, &$0) } }
        if !known.named.isEmpty {
            ways.append { self.mapping(of: self.names(at: form, &$0), at: form, &$0) }
        }
        if !known.listed.isEmpty {
            ways.append { maker in .list((0...maker.below(5)).map { _ in self.section(known.listed, form, &maker) }) }
        }
        if let value = known.value, ways.isEmpty || maker.chance(15) { return self.written(value, at: form, &maker) }
        return ways.isEmpty ? .nothing : maker.element(ways)(&maker)
    }

    /// Generates a value that contains no configuration keys.
    private func written(_ value: ConfigurationKeys.Value?, at form: String, _ maker: inout FuzzInputGenerator) -> YAMLDraft {
        switch value {
        case .single(let words): self.values.value(for: words, at: form, &maker) ?? .nothing
        case .list(let element): .list((0...maker.below(2)).map { _ in self.written(element, at: form, &maker) })
        case .names(let value):
            .mapping(
                self.names(at: form, &maker).map { YAMLDraft.Entry(key: $0, value: self.written(value, at: form, &maker)) }
            )
        case nil: .nothing
        }
    }

    /// One or two names for a mapping whose keys are names.
    private func names(at form: String, _ maker: inout FuzzInputGenerator) -> [String] {
        if form.hasSuffix(".maps"), !self.values.maps.isEmpty { return [maker.element(self.values.maps)] }
        return Set([maker.element(FuzzVocabulary.keys), maker.element(FuzzVocabulary.names)]).sorted()
    }

    /// A mapping with some of these keys.
    private func section(_ keys: [String], _ form: String, _ maker: inout FuzzInputGenerator) -> YAMLDraft {
        let keys = keys.filter { !self.host.without.contains(YAMLDraft.path(form, $0)) }
        // Usually pick few keys, so that they do not mask each other. Sometimes pick many, to test their interaction.
        let share = keys.count < 5 ? 60 : maker.chance(60) ? max(15, 400 / keys.count) : 40
        return .mapping(
            keys.filter {
                maker.chance(ConfigurationKeys.forms[YAMLDraft.path(form, $0)]?.listed.isEmpty == false ? 60 : share)
            }
            .map { YAMLDraft.Entry(key: $0, value: self.grown(YAMLDraft.path(form, $0), &maker)) }
        )
    }

    // MARK: Correction

    /// Repairs the draft until it parses; nil if it never does.
    private mutating func corrected(_ maker: inout FuzzInputGenerator) -> Result? {
        for _ in 0..<Self.roundsMax {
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
                for error in error.errors.reversed() where seen.insert(error.path).inserted {
                    self.correct(error.path, RepairHint(error.message), &maker)
                }
            }
        }
        return nil
    }

    private mutating func correct(_ path: String, _ wish: RepairHint, _ maker: inout FuzzInputGenerator) {
        let count = self.refusals[path, default: 0] + 1
        self.refusals[path] = count
        guard count < 3 || count == 3 && maker.chance(30) else {
            // If a required key cannot be satisfied, remove its parent.
            self.refusals[path] = 0
            let parent = path.lastIndex(of: ".").map { String(path[..<$0]) } ?? ""
            self.remove(self.draft[path] == nil ? parent : path, &maker)
            return
        }
        switch wish {
        case .key: self.add(path, &maker)
        case .keys(let keys, isUnknown: true): self.replaceKey(path, by: keys, &maker)
        case .keys(let keys, isUnknown: false):
            let section = self.section(keys, Self.form(of: path), &maker)
            self.draft.change(at: path) { _ in section }
        case .names:
            let names = self.names[path] ?? self.names(at: path, &maker)
            self.draft.change(at: path) { _ in .mapping(names.map { YAMLDraft.Entry(key: $0, value: .nothing) }) }
        case .list: self.draft.change(at: path) { _ in .list((0...maker.below(2)).map { _ in .nothing }) }
        case .value(let words):
            guard let value = self.values.value(for: words, at: path, &maker) else {
                self.refusals[path] = 3
                return self.remove(path, &maker)
            }
            // Some errors are about the key, which is a name here.
            if count > 1, maker.chance(50), case .text(let name) = value {
                self.draft.rename(path, to: name)
            } else {
                self.draft.change(at: path) { _ in value }
            }
        case .one(let keys):
            let place =
                keys.contains { self.draft[YAMLDraft.path(path, $0)] != nil } ? path : self.draft.parent(of: path) ?? ""
            self.keepOne(of: keys.filter { self.draft[YAMLDraft.path(place, $0)] != nil }, at: place, &maker)
        case .condition(let route): self.addCondition(YAMLDraft.path(route, "match"), &maker)
        case .none: self.remove(path, &maker)
        case .other(let message): self.replace(path, message, &maker)
        }
    }

    /// Replaces a key that belongs to another kind of listener or check.
    private mutating func replaceKey(_ path: String, by keys: [String], _ maker: inout FuzzInputGenerator) {
        let parent = self.draft.parent(of: path) ?? ""
        let form = Self.form(of: parent)
        let keys = keys.filter { !self.host.without.contains(YAMLDraft.path(form, $0)) }
        let other = keys.isEmpty ? nil : maker.element(keys)
        if let other, self.draft[YAMLDraft.path(parent, other)] == nil {
            self.draft.change(at: path) { _ in .nothing }
            self.draft.rename(path, to: other)
        } else {
            self.draft.remove(path)
        }
    }

    private mutating func keepOne(of keys: [String], at path: String, _ maker: inout FuzzInputGenerator) {
        guard !keys.isEmpty else { return }
        let rich = keys.filter { (ConfigurationKeys.forms[YAMLDraft.path(Self.form(of: path), $0)]?.listed.count ?? 0) > 2 }
        let kept = maker.element(rich.isEmpty || maker.chance(20) ? keys : rich)
        for key in keys where key != kept { self.draft.remove(YAMLDraft.path(path, key)) }
    }

    /// Adds a condition to an unconditional route.
    private mutating func addCondition(_ path: String, _ maker: inout FuzzInputGenerator) {
        self.draft.remove(path)
        self.add(path, &maker)
        if case .mapping(let entries)? = self.draft[path], !entries.isEmpty { return }
        let key = maker.element(["path_prefix", "path_regex", "methods"])
        let value = self.grown(YAMLDraft.path(Self.form(of: path), key), &maker)
        self.draft.change(at: path) { _ in .mapping([YAMLDraft.Entry(key: key, value: value)]) }
    }

    /// Adds a key that is missing.
    private mutating func add(_ path: String, _ maker: inout FuzzInputGenerator) {
        let parent = path.lastIndex(of: ".").map { String(path[..<$0]) } ?? ""
        let key = String(path.dropFirst(parent.isEmpty ? 0 : parent.count + 1))
        let value = self.grown(Self.form(of: path), &maker)
        self.draft.change(at: parent) { draft in
            guard case .mapping(let entries) = draft else { return draft }
            return .mapping(entries + [YAMLDraft.Entry(key: key, value: value)])
        }
    }

    /// Handles an error that suggests no value: adds or removes a key of a mapping, or renames or removes any other
    /// node.
    private mutating func replace(_ path: String, _ message: String, _ maker: inout FuzzInputGenerator) {
        guard case .mapping(let entries)? = self.draft[path] else {
            if maker.chance(50), case .text(let name) = self.values.value(for: message, at: path, &maker) {
                self.draft.rename(path, to: name)
            } else {
                self.remove(path, &maker)
            }
            return
        }
        let form = Self.form(of: path)
        let known = ConfigurationKeys.forms[form].map { $0.keys + $0.named + $0.listed } ?? []
        let others = known.filter { key in
            !entries.contains { $0.key == key } && !self.host.without.contains(YAMLDraft.path(form, key))
        }
        let words = Set(message.split { !$0.isLetter && $0 != "_" }.map(String.init))
        let meant = others.filter(words.contains)
        if !meant.isEmpty, maker.chance(80) {
            self.add(YAMLDraft.path(path, maker.element(meant)), &maker)
        } else if let entry = entries.isEmpty ? nil : maker.element(entries) {
            self.draft.remove(YAMLDraft.path(path, entry.key))
        } else {
            self.remove(path, &maker)
        }
    }

    /// Removes a node, or regenerates it if it is required.
    private mutating func remove(_ path: String, _ maker: inout FuzzInputGenerator) {
        let parts = path.split(separator: ".").map(String.init)
        guard parts.count <= 2, let names = self.names[parts.first ?? ""], names.contains(parts.last ?? "") else {
            self.draft.remove(path)
            return
        }
        let form = ConfigurationKeys.forms[parts[0]]?.named ?? []
        let section = self.section(form, parts[0], &maker)
        self.draft.change(at: path) { _ in section }
    }

    /// Strips names and list indices from a path to get its ``ConfigurationKeys`` form.
    package static func form(of path: String) -> String {
        var form = ""
        for part in path.replacing(#/\[\d+\]/#, with: "").split(separator: ".") {
            let next = YAMLDraft.path(form, String(part))
            // Any segment that is not a known key is a name.
            if ConfigurationKeys.forms[next] != nil { form = next }
        }
        return form
    }
}
