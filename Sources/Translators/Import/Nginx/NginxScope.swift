import ApusConfiguration
import Base
import ConfigurationReader

/// The context of an nginx block: its directives, those of enclosing blocks, and variables.
struct NginxScope {
    /// The enclosing blocks, outermost first.
    private(set) var enclosingBlocks: [[NginxDirective]]
    /// The lookup tables of `enclosingBlocks`.
    private var blockIndexes: [NginxBlockIndex]
    /// The enclosing `location` directives, outermost first.
    private(set) var enclosingLocations: [NginxDirective] = []
    /// The possible values of user-defined variables.
    private(set) var possibleValuesByVariable: [String: [ConditionalValue]] = [:]
    /// The Apus maps for `map` and `geo` blocks, by variable name.
    private(set) var mapsByVariable: [String: Settings] = [:]
    /// The regex match that `$1`, `$2` and so on refer to, or nil if there is none.
    var captureGroups: CaptureGroups?
    /// The value of `$uri`, which a `rewrite` may have changed.
    var currentPath: NginxCurrentPath = .original
    /// Whether a lookup of a `proxy_` directive finds its `fastcgi_` twin instead.
    var readsFastCGI: Bool = false
    /// The Apus `maps` entries that are generated to compute nginx variables.
    let generatedMaps: GeneratedVariableMaps
    /// The names of generated maps, by the variable that they compute.
    private var generatedMapNamesByVariable: [String: String] = [:]

    /// A value that an nginx variable may have, with the condition under which it does.
    ///
    /// The first value whose condition is true applies.
    struct ConditionalValue: Hashable {
        var text: String
        var when: ConditionExpression
    }

    /// The capture groups of the most recent regex match.
    enum CaptureGroups {
        /// The capture groups come from this regex, which was matched against the request path.
        case path(String)
        /// The groups come from matching an Apus template (first value) against a regex (second value).
        case text(String, String)

        /// The name of a generated map that yields a capture group.
        func mapName(of groupNumber: String, in generatedMaps: GeneratedVariableMaps) -> String {
            let (key, expression) =
                switch self {
                case .path(let expression): ("${path}", "^(?:\(expression))$")
                case .text(let key, let expression): (key, expression)
                }
            return generatedMaps.registerMap(
                key: key,
                matching: expression,
                value: "${\(groupNumber)}",
                preferredName: "group-\(groupNumber)"
            )
        }
    }

    /// The maximum number of possible values that the importer enumerates for one nginx variable.
    private static let maxPossibleValuesPerVariable = 64

    init(enclosingBlocks: [[NginxDirective]], generatedMaps: GeneratedVariableMaps = GeneratedVariableMaps()) {
        self.enclosingBlocks = enclosingBlocks
        self.blockIndexes = enclosingBlocks.map(NginxBlockIndex.init)
        self.generatedMaps = generatedMaps
    }

    /// Returns the scope for a block nested in the current one.
    func entering(_ block: [NginxDirective]) -> Self {
        var inner = self
        inner.enclosingBlocks.append(block)
        inner.blockIndexes.append(NginxBlockIndex(block))
        return inner
    }

    /// Returns the scope for a location nested in the current block.
    func entering(_ location: NginxLocation) -> Self {
        var inner: Self = entering(location.directive.block ?? [])
        inner.enclosingLocations.append(location.directive)
        return inner
    }

    /// The scope of the enclosing `server` block.
    var serverScope: Self {
        var outer = self
        outer.enclosingBlocks = Array(enclosingBlocks.prefix(2))
        outer.blockIndexes = Array(blockIndexes.prefix(2))
        (outer.enclosingLocations, outer.readsFastCGI) = ([], false)
        return outer
    }

    /// The scope of the enclosing `server` block without its variables, whose values may depend on the original path.
    var serverScopeAfterRewrite: Self {
        var outer: Self = Self(enclosingBlocks: [], generatedMaps: generatedMaps)
        (outer.enclosingBlocks, outer.blockIndexes, outer.currentPath) = (enclosingBlocks, blockIndexes, currentPath)
        return outer.serverScope
    }

    /// Whether this is the innermost location that encloses the scope.
    func isDirectlyInside(_ location: NginxLocation) -> Bool { enclosingLocations.last == location.directive }

    /// The lookup tables of the enclosing `server` block.
    var serverIndex: NginxBlockIndex { blockIndexes.dropFirst().first ?? NginxBlockIndex([]) }

    /// The location that handles an internal redirect to a path, such as an index page.
    func location(for path: String) -> NginxLocation? {
        serverIndex.locations(selectedFor: path).last
    }

    /// Returns the scope of the location that handles a path.
    func scope(for path: String) -> Self {
        serverIndex.locations(selectedFor: path).reduce(serverScope) { $0.entering($1) }
    }

    /// The location with a name such as `@app`.
    func namedLocation(_ name: String?) -> NginxLocation? {
        serverIndex.locations(definedAs: name ?? "").last { $0.kind == .named }
    }

    /// Returns the fixed path that a named location such as `@app` rewrites to, if that `rewrite` is its only directive.
    ///
    /// Any other argument is returned unchanged.
    func resolvingNamedLocationToPath(_ text: String) -> String {
        guard text.hasPrefix("@") else { return text }
        let block = definitions("location").last { $0.firstArgument == text }?.block ?? []
        guard block.count == 1, block[0].name == "rewrite", block[0].arguments.count > 1 else { return text }
        let target = block[0].arguments[1]
        return target.hasPrefix("/") && !target.contains("$") ? target : text
    }

    /// All directives with this name in the innermost block that has any.
    ///
    /// Consumes them and those that they override.
    func allDirectives(_ name: String) -> [NginxDirective] {
        let effective: [NginxDirective] = peek(name)
        if !effective.isEmpty { for directive in definitions(name) { directive.receipt.consume() } }
        return effective
    }

    /// The effective directives with this name, for callers that do not translate them.
    func peek(_ name: String) -> [NginxDirective] {
        let name: String = writtenName(of: name)
        var depth: Int = blockIndexes.count
        while depth > 0 {
            depth -= 1
            if let directives = blockIndexes[depth].directivesByName[name] { return directives }
        }
        return []
    }

    /// The directives with this name anywhere in the outermost block.
    func occurrences(_ name: String) -> [NginxDirective] { blockIndexes.first?.descendantsByName[name] ?? [] }

    /// The definition of a zone by `limit_req_zone` or `limit_conn_zone`.
    func zone(_ kind: String, named name: String) -> NginxDirective? {
        blockIndexes.compactMap { $0.zones[[kind, name]] }.last
    }

    /// The effective `allow` and `deny` directives, in order.
    var addressRules: [NginxDirective] { blockIndexes.last { !$0.addressRules.isEmpty }?.addressRules ?? [] }

    /// The effective `root` or `alias` directive.
    var rootDirective: NginxDirective? { blockIndexes.last { $0.rootDirective != nil }?.rootDirective }

    /// The names of the directives in all enclosing blocks, outermost first.
    var directiveNames: [String] { blockIndexes.flatMap { $0.names } }

    /// Those of the names that correspond to one Apus setting, as `proxy_` directives for any kind of backend.
    var mappedNames: [String] { blockIndexes.flatMap { readsFastCGI ? $0.mappedNamesForFastCGI : $0.mappedNames } }

    /// The names of the directives in all enclosing blocks that may be unsupported access restrictions.
    var restrictionNames: [String] { blockIndexes.flatMap { $0.restrictionNames } }

    /// The name under which a directive is written for the scope's kind of backend.
    private func writtenName(of name: String) -> String {
        guard readsFastCGI else { return name }
        return name.hasPrefix("proxy_")
            ? "fastcgi" + name.dropFirst("proxy".count) : name.hasPrefix("grpc_") ? "" : name
    }

    /// The directives with this name in all enclosing blocks, outermost first.
    func definitions(_ name: String) -> [NginxDirective] {
        peek(name).isEmpty ? [] : blockIndexes.flatMap { $0.directivesByName[writtenName(of: name)] ?? [] }
    }

    /// The effective nginx directive with this name: its last occurrence in the innermost block that has one.
    ///
    /// Consumes it and those that it overrides in enclosing blocks.
    func lastDirective(_ name: String) -> NginxDirective? {
        let effective: [NginxDirective] = peek(name)
        guard !effective.isEmpty else { return nil }
        for index in blockIndexes { index.directivesByName[writtenName(of: name)]?.last?.receipt.consume() }
        return effective.last
    }

    /// The `try_files` of the innermost block: inner blocks do not inherit it.
    var tryFilesDirective: NginxDirective? { blockIndexes.last?.directivesByName["try_files"]?.last }

    /// The `limit_except` of the innermost block, which inner blocks do not inherit.
    var limitExceptDirective: NginxDirective? { blockIndexes.last?.directivesByName["limit_except"]?.last }

    /// Whether an on/off directive is on.
    func isOn(_ directiveName: String, default defaultValue: Bool = false) -> Bool {
        lastDirective(directiveName).map { $0.firstArgument != "off" } ?? defaultValue
    }

    // MARK: Variables

    /// Records a `set` directive.
    ///
    /// `condition` is that of the enclosing `if`.
    mutating func applySetDirective(_ directive: NginxDirective, when condition: ConditionExpression = .constant(true))
    {
        guard directive.arguments.count == 2 else { return }
        let name = String(directive.firstArgument.drop { $0 == "$" })
        let new = possibleExpansions(of: replacingCapturesWithVariables(directive.arguments[1])).map {
            // The client's query goes by its other name, so that the new value does not refer to itself.
            let text: String =
                name == "args"
                ? $0.text.replacing(compiledOnce(#/\$(\{args\}|args(?!\w))/#), with: "${query_string}") : $0.text
            return ConditionalValue(text: text, when: .all([condition, $0.when]))
        }
        let all =
            condition == .constant(true)
            ? new
            : new
                + (possibleValuesByVariable[name] ?? [
                    ConditionalValue(text: name == "args" ? "$query_string" : "", when: .constant(true))
                ])
        possibleValuesByVariable[name] = all.count > Self.maxPossibleValuesPerVariable ? nil : all
    }

    /// Replaces `$1`, `$2` and so on with generated variables that keep their values after a later regex match.
    private mutating func replacingCapturesWithVariables(_ text: String) -> String {
        guard let captureGroups else { return text }
        let numbers = Set(text.matches(of: compiledOnce(#/\$\{?(\d)\}?/#)).map { String($0.output.1) })
        return numbers.sorted().reduce(text) { text, groupNumber in
            let variable = "group_\(generatedMapNamesByVariable.count)"
            generatedMapNamesByVariable[variable] = captureGroups.mapName(of: groupNumber, in: generatedMaps)
            return text.replacing("${\(groupNumber)}", with: "${\(variable)}").replacing(
                "$\(groupNumber)",
                with: "${\(variable)}"
            )
        }
    }

    /// Defines a variable for each named group of a regex that is matched against the template `keyTemplate`.
    mutating func defineVariables(forNamedGroupsIn regex: String, matchedAgainst keyTemplate: String) {
        for group in RegexCaptureGroups.namedGroups(in: regex) {
            possibleValuesByVariable[group.name] = nil
            generatedMapNamesByVariable[group.name] = generatedMaps.registerMap(
                key: keyTemplate,
                matching: regex,
                value: "${\(group.number)}",
                preferredName: group.name
            )
        }
    }

    /// The name of the Apus map that computes a variable, if any.
    func mapName(of variable: String) -> String? {
        generatedMapNamesByVariable[variable]
            ?? (mapsByVariable[variable] == nil
                ? headerSpellingsMapName(of: variable) : NginxMapTranslator.mapName(of: variable))
    }

    /// Registers the Apus map for a variable.
    mutating func addMap(_ mapSettings: Settings, for variable: String) { mapsByVariable[variable] = mapSettings }

    /// Adds the variables that a block defines by `map` and `geo`.
    mutating func defineVariables(_ block: [NginxDirective]) {
        defer {
            mapsByVariable = NginxMapTranslator.translateAll(in: block, self)
            // Regex captures are unknown at import time, so a map that uses them is evaluated at run time.
            for name in mapsByVariable.keys
            where possibleValuesByVariable[name]?.contains(where: { $0.text.contains(compiledOnce(#/\$\d/#)) }) ?? false
            {
                possibleValuesByVariable[name] = nil
            }
        }
        for geo in block where geo.name == "geo" && geo.arguments.count == 1 {
            let networks = NginxGeoBlock(geo).entries.filter { $0.name.contains(".") || $0.name.contains(":") }
            // In a `geo` block, the network with the longest prefix wins.
            let ordered = networks.enumerated().sorted { one, other in
                let (left, right) = (
                    CIDRNotation.prefixLength(one.element.name), CIDRNotation.prefixLength(other.element.name)
                )
                return left != right ? left > right : one.offset < other.offset
            }
            let otherwise = (geo.block ?? []).last { $0.name == "default" }?.firstArgument ?? ""
            possibleValuesByVariable[String(geo.firstArgument.drop { $0 == "$" })] =
                ordered.map(\.element).map { entry in
                    let when = ConditionExpression.condition(
                        .client,
                        [.exact(CIDRNotation.clearingHostBits(entry.name))]
                    )
                    return ConditionalValue(text: entry.firstArgument, when: when)
                } + [ConditionalValue(text: otherwise, when: .constant(true))]
        }
        for map in block where map.name == "map" && map.arguments.count == 2 {
            let name = String(map.arguments[1].drop { $0 == "$" })
            var entries: [(key: Int, possible: ConditionalValue)] = []
            for entry in map.block ?? [] {
                let value = entry.firstArgument
                switch entry.name {
                case "hostnames", "volatile": continue
                case "default": entries.append((.max, ConditionalValue(text: value, when: .constant(true))))
                default:
                    let when = NginxBuiltinVariables.condition(
                        that: map.firstArgument,
                        matches: entry.name,
                        in: self,
                        isMapKey: true
                    )
                    entries.append(
                        (Self.matchPrecedence(ofMapKey: entry.name), ConditionalValue(text: value, when: when))
                    )
                }
            }
            if !entries.contains(where: { $0.key == .max }) {
                entries.append((.max, ConditionalValue(text: "", when: .constant(true))))
            }
            let ordered = entries.enumerated().sorted { ($0.element.key, $0.offset) < ($1.element.key, $1.offset) }
            possibleValuesByVariable[name] =
                ordered.count > Self.maxPossibleValuesPerVariable ? nil : ordered.map(\.element.possible)
        }
    }

    /// The lookup order of a `map` key: exact values, the longest host suffix, the longest host prefix, then regexes.
    private static func matchPrecedence(ofMapKey key: String) -> Int {
        if key.hasPrefix("~") { return 3_000 }
        if key.hasPrefix("*.") || key.hasPrefix(".") { return 1_000 - key.count }
        return key.hasSuffix(".*") ? 2_000 - key.count : 0
    }

    /// Expands user-defined variables to all their possible values.
    ///
    /// Built-in variables are kept.
    ///
    /// `keepsMapVariables`: Also keeps variables that an Apus map computes.
    ///
    /// `recursionDepth`: The recursion depth; variables may be cyclic.
    func possibleExpansions(of text: String, keepsMapVariables: Bool = false, recursionDepth: Int = 0)
        -> [ConditionalValue]
    {
        func shouldExpand(_ name: String) -> Bool {
            guard let values = possibleValuesByVariable[name] else { return false }
            return !keepsMapVariables || mapName(of: name) == nil || values.count == 1
        }
        guard !possibleValuesByVariable.isEmpty,
            let use = NginxBuiltinVariables.firstVariable(in: text, where: shouldExpand),
            let known = possibleValuesByVariable[use.name]
        else {
            return [ConditionalValue(text: text, when: .constant(true))]
        }
        let before = text[..<use.range.lowerBound]
        let after = possibleExpansions(
            of: String(text[use.range.upperBound...]),
            keepsMapVariables: keepsMapVariables,
            recursionDepth: recursionDepth
        )
        // The value of a map may name another map.
        let values =
            recursionDepth > 4
            ? known
            : known.flatMap { value in
                value.text.contains("$")
                    ? possibleExpansions(
                        of: value.text,
                        keepsMapVariables: keepsMapVariables,
                        recursionDepth: recursionDepth + 1
                    ).map {
                        ConditionalValue(text: $0.text, when: .all([value.when, $0.when]).simplified)
                    } : [value]
            }
        guard values.count * after.count <= Self.maxPossibleValuesPerVariable else {
            return [ConditionalValue(text: text, when: .constant(true))]
        }
        return values.flatMap { value in
            after.map { rest in
                ConditionalValue(text: "\(before)\(value.text)\(rest.text)", when: .all([value.when, rest.when]))
            }
        }
    }

    /// The expanded string if it has exactly one possible value; otherwise nil.
    func uniqueExpansion(_ text: String, keepsMapVariables: Bool = false) -> String? {
        let all = possibleExpansions(of: text, keepsMapVariables: keepsMapVariables)
        return all.count == 1 ? all[0].text : nil
    }
}
