import ApusConfiguration

/// The context of an nginx block: its directives, those of enclosing blocks, and variables.
struct NginxScope {
    /// The enclosing blocks, outermost first.
    private(set) var enclosingBlocks: [[NginxDirective]]
    /// The possible values of user-defined variables.
    private(set) var variables: [String: [PossibleValue]] = [:]
    /// The Apus maps for `map` and `geo` blocks, by variable name.
    private(set) var mapsByVariable: [String: Settings] = [:]
    /// The source of `$1` and so on, or nil if there are no captures.
    var captureGroups: CaptureGroups?
    /// Maps generated for templates.
    let generatedMaps: GeneratedMaps
    /// The names of generated maps, by the variable that they compute.
    private var generatedMapNames: [String: String] = [:]

    /// A possible value of a variable.
    ///
    /// The first whose condition is true applies.
    struct PossibleValue: Hashable {
        var text: String
        var when: ConditionExpression
    }

    /// The capture groups of the most recent regex match.
    enum CaptureGroups {
        /// A regex on the path.
        case path(String)
        /// An Apus template and the regex that it is matched against.
        case text(String, String)

        /// The name of a generated map that yields a capture group.
        func mapName(of number: String, in generatedMaps: GeneratedMaps) -> String {
            let (key, expression) =
                switch self {
                case .path(let expression): ("${path}", expression)
                case .text(let key, let expression): (key, expression)
                }
            return generatedMaps.registerMap(of: key, matching: expression, "${\(number)}", as: "group-\(number)")
        }
    }

    /// Variables with more possible values than this are not expanded.
    private static let limit = 64

    init(enclosingBlocks: [[NginxDirective]], generatedMaps: GeneratedMaps = GeneratedMaps()) {
        self.enclosingBlocks = enclosingBlocks
        self.generatedMaps = generatedMaps
    }

    /// Returns the scope for a block nested in the current one.
    func entering(_ block: [NginxDirective]) -> Self {
        var inner = self
        inner.enclosingBlocks.append(block)
        return inner
    }

    /// The scope of the enclosing `server` block.
    var serverScope: Self {
        var outer = self
        outer.enclosingBlocks = Array(enclosingBlocks.prefix(2))
        return outer
    }

    /// The location that handles an internal redirect to a path, such as an index page.
    func location(for path: String) -> NginxLocation? {
        var found: NginxLocation?
        var block = enclosingBlocks.count > 1 ? enclosingBlocks[1] : []
        while let next = NginxLocation.sortedByPrecedence(block).first(where: { $0.matchesPath(path) }) {
            found = next
            block = next.directive.block ?? []
        }
        return found
    }

    /// Resolves a named location that only rewrites to a fixed page.
    ///
    /// Other input is returned unchanged.
    func resolveNamedPage(named text: String) -> String {
        guard text.hasPrefix("@") else { return text }
        let block = enclosingBlocks.joined().last { $0.name == "location" && $0.firstArgument == text }?.block ?? []
        guard block.count == 1, block[0].name == "rewrite", block[0].arguments.count > 1 else { return text }
        let target = block[0].arguments[1]
        return target.hasPrefix("/") && !target.contains("$") ? target : text
    }

    /// All directives with this name in the innermost block that has any.
    func allDirectives(_ name: String) -> [NginxDirective] {
        for level in enclosingBlocks.reversed() {
            let found = level.filter { $0.name == name }
            if !found.isEmpty { return found }
        }
        return []
    }

    /// The last directive of a name in the innermost block that has any.
    func lastDirective(_ name: String) -> NginxDirective? { allDirectives(name).last }

    /// The `try_files` of the innermost block: inner blocks do not inherit it.
    var tryFilesDirective: NginxDirective? { enclosingBlocks.last?.last { $0.name == "try_files" } }

    /// The `limit_except` of the innermost block, which inner blocks do not inherit.
    var limit: NginxDirective? { enclosingBlocks.last?.last { $0.name == "limit_except" } }

    /// Whether an on/off directive is on.
    func isOn(_ name: String, otherwise: Bool = false) -> Bool {
        lastDirective(name).map { $0.firstArgument != "off" } ?? otherwise
    }

    // MARK: Variables

    /// Records a `set` directive.
    ///
    /// `condition` is that of the enclosing `if`.
    mutating func set(_ directive: NginxDirective, when condition: ConditionExpression = .constant(true)) {
        guard directive.arguments.count == 2 else { return }
        let name = String(directive.firstArgument.drop { $0 == "$" })
        let new = possibleValues(bindingCaptures(directive.arguments[1])).map {
            PossibleValue(text: $0.text, when: .all([condition, $0.when]))
        }
        let all =
            condition == .constant(true)
            ? new : new + (variables[name] ?? [PossibleValue(text: "", when: .constant(true))])
        variables[name] = all.count > Self.limit ? nil : all
    }

    /// Replaces capture references with generated variables, because later matches overwrite the captures.
    private mutating func bindingCaptures(_ text: String) -> String {
        guard let captureGroups else { return text }
        let numbers = Set(text.matches(of: #/\$\{?(\d)\}?/#).map { String($0.output.1) })
        return numbers.sorted().reduce(text) { text, number in
            let variable = "group_\(generatedMapNames.count)"
            generatedMapNames[variable] = captureGroups.mapName(of: number, in: generatedMaps)
            return text.replacing("${\(number)}", with: "${\(variable)}").replacing(
                "$\(number)",
                with: "${\(variable)}"
            )
        }
    }

    /// Defines a variable for each named group of a regex that is matched against the template `key`.
    mutating func defineVariables(groupsOf expression: String, in key: String) {
        for group in RegexCaptureGroups.names(in: expression) {
            variables[group.name] = nil
            generatedMapNames[group.name] = generatedMaps.registerMap(
                of: key,
                matching: expression,
                "${\(group.number)}",
                as: group.name
            )
        }
    }

    /// The name of the Apus map that computes a variable, if any.
    func mapName(of variable: String) -> String? {
        generatedMapNames[variable] ?? (mapsByVariable[variable] == nil ? nil : NginxMaps.mapName(of: variable))
    }

    /// Registers the Apus map for a variable.
    mutating func add(table: Settings, for variable: String) { mapsByVariable[variable] = table }

    /// Adds the variables that a block defines by `map` and `geo`.
    mutating func defineVariables(_ block: [NginxDirective]) {
        defer {
            mapsByVariable = NginxMaps.translateAll(in: block, self)
            // Captures are unknown at import time, so such a map is evaluated at run time.
            for name in mapsByVariable.keys
            where variables[name]?.contains(where: { $0.text.contains(#/\$\d/#) }) ?? false {
                variables[name] = nil
            }
        }
        for geo in block where geo.name == "geo" && geo.arguments.count == 1 {
            let networks = (geo.block ?? []).filter { $0.name.contains(".") || $0.name.contains(":") }
            // The longest prefix wins.
            let ordered = networks.enumerated().sorted { one, other in
                let (left, right) = (
                    CIDRNotation.prefixLength(one.element.name), CIDRNotation.prefixLength(other.element.name)
                )
                return left != right ? left > right : one.offset < other.offset
            }
            let otherwise = (geo.block ?? []).last { $0.name == "default" }?.firstArgument ?? ""
            variables[String(geo.firstArgument.drop { $0 == "$" })] =
                ordered.map(\.element).map { entry in
                    let when = ConditionExpression.condition(.client, [.exact(CIDRNotation.normalized(entry.name))])
                    return PossibleValue(text: entry.firstArgument, when: when)
                } + [PossibleValue(text: otherwise, when: .constant(true))]
        }
        for map in block where map.name == "map" && map.arguments.count == 2 {
            let name = String(map.arguments[1].drop { $0 == "$" })
            var entries: [(key: Int, possible: PossibleValue)] = []
            for entry in map.block ?? [] {
                let value = entry.firstArgument
                switch entry.name {
                case "hostnames", "volatile": continue
                case "default": entries.append((2, PossibleValue(text: value, when: .constant(true))))
                default:
                    let isRegex = entry.name.hasPrefix("~")
                    let when = NginxVariable.condition(map.firstArgument, entry.name, in: self, isMapKey: true)
                    entries.append((isRegex ? 1 : 0, PossibleValue(text: value, when: when)))
                }
            }
            if !entries.contains(where: { $0.key == 2 }) {
                entries.append((2, PossibleValue(text: "", when: .constant(true))))
            }
            let ordered = entries.enumerated().sorted { ($0.element.key, $0.offset) < ($1.element.key, $1.offset) }
            variables[name] = ordered.count > Self.limit ? nil : ordered.map(\.element.possible)
        }
    }

    /// Expands user-defined variables to all their possible values.
    ///
    /// Built-in variables are kept.
    ///
    /// `keepsMapVariables`: Also keeps variables that an Apus map computes.
    ///
    /// `depth`: The recursion depth; variables may be cyclic.
    func possibleValues(_ text: String, keepsMapVariables: Bool = false, depth: Int = 0) -> [PossibleValue] {
        func shouldExpand(_ name: String) -> Bool {
            guard let values = variables[name] else { return false }
            return !keepsMapVariables || mapName(of: name) == nil || values.count == 1
        }
        guard let use = NginxVariable.first(in: text, where: shouldExpand), let known = variables[use.name]
        else {
            return [PossibleValue(text: text, when: .constant(true))]
        }
        let before = text[..<use.range.lowerBound]
        let after = possibleValues(
            String(text[use.range.upperBound...]),
            keepsMapVariables: keepsMapVariables,
            depth: depth
        )
        // The value of a map may name another map.
        let values =
            depth > 4
            ? known
            : known.flatMap { value in
                value.text.contains("$")
                    ? possibleValues(value.text, keepsMapVariables: keepsMapVariables, depth: depth + 1).map {
                        PossibleValue(text: $0.text, when: .all([value.when, $0.when]).simplified)
                    } : [value]
            }
        guard values.count * after.count <= Self.limit else {
            return [PossibleValue(text: text, when: .constant(true))]
        }
        return values.flatMap { value in
            after.map { rest in
                PossibleValue(text: "\(before)\(value.text)\(rest.text)", when: .all([value.when, rest.when]))
            }
        }
    }

    /// The expanded string if it has exactly one possible value; otherwise nil.
    func singleValue(_ text: String, keepsMapVariables: Bool = false) -> String? {
        let all = possibleValues(text, keepsMapVariables: keepsMapVariables)
        return all.count == 1 ? all[0].text : nil
    }
}
