import ApusConfiguration
import ConfigurationReader

/// The access logs of the servers in an `http` block; a *target* is the first argument of `access_log`.
struct NginxAccessLogs {
    fileprivate static let nullDevice: String = "/dev/null"
    /// The log of a server without `access_log`, in the packages of Debian and nginx.org.
    private static let defaultTarget: String = "/var/log/nginx/access.log"

    /// The targets that at least one server writes to, in order of appearance.
    private(set) var targets: [String] = []
    /// Whether outputs with conditions are needed.
    private(set) var isSplit: Bool = false
    /// The directives in locations whose server writes to other targets.
    private(set) var locationLogs: Set<NginxDirective> = []
    private let inherited: [String]
    private var positionsByTarget: [String: Int] = [:]
    /// The path components that all targets with a file name have in common.
    private var sharedComponentsByName: [Substring: Set<Substring>] = [:]

    /// The targets that share the last output, because there are too many for one each.
    var excess: ArraySlice<String> {
        let limit: Int = Configuration.Log.maxAccessOutputs
        return targets.count > limit ? targets.dropFirst(limit - 1) : []
    }

    func writes(to target: String) -> Bool { positionsByTarget[target] != nil }
    func isExcess(_ target: String) -> Bool { positionsByTarget[target].map(excess.indices.contains) ?? false }

    /// The targets of each output.
    var targetsByOutput: [[String]] {
        targets.dropLast(excess.count).map { [$0] } + (excess.isEmpty ? [] : [Array(excess)])
    }

    /// Returns the `access_log` directives at any depth, except those that write nothing.
    static func directives(in scope: NginxScope) -> [NginxDirective] {
        scope.occurrences("access_log").filter { $0.writesAccessLog }
    }

    init(_ scope: NginxScope) {
        inherited = scope.peek("access_log").map(\.firstArgument)
        let servers: [NginxDirective] = scope.definitions("server")
        let lists: [[String]] = servers.compactMap { targets(of: $0) }
        for target in lists.joined() where positionsByTarget[target] == nil {
            positionsByTarget[target] = targets.count
            targets.append(target)
            let parts: [Substring] = target.split(separator: "/")
            sharedComponentsByName[parts.last ?? "", default: Set(parts)].formIntersection(parts)
        }
        isSplit = targets.count > 1 || !targets.isEmpty && lists.contains([])
        for server in servers where !targets.isEmpty {
            let own: [String] = targets(of: server) ?? []
            locationLogs.formUnion(server.descendants.filter { $0.writesAccessLog && !own.contains($0.firstArgument) })
        }
    }

    /// Returns a server's targets, or nil if its routes are all imported with `access_log: off`.
    ///
    /// A server that has a log only in some location uses that one.
    func targets(of server: NginxDirective) -> [String]? {
        let own: [String] = (server.block ?? []).filter { $0.name == "access_log" }.map(\.firstArgument)
        let effective: [String] = own.isEmpty ? inherited : own
        if !effective.isEmpty, !effective.contains("off") { return effective.filter { $0 != Self.nullDevice } }
        let inner: NginxDirective? = server.descendants.first {
            $0.writesAccessLog
        }
        return inner.map { [$0.firstArgument] } ?? (effective.isEmpty ? [Self.defaultTarget] : nil)
    }

    /// Returns the value of `to` for a target; files of the same name keep the directories in which they differ.
    ///
    /// A variable's name stands in for its value.
    func destination(of target: String) -> String {
        if isExcess(target) {
            var name: String = "other-sites.log"
            while targets.contains(where: { $0.hasSuffix(name) }) { name = "more-" + name }
            return "/var/log/apus/" + name
        }
        if target == "/dev/stdout" { return "stdout" }
        if target.hasPrefix("syslog:") { return "syslog" }
        let parts: [Substring] = target.split(separator: "/")
        let shared: Set<Substring>? = sharedComponentsByName[parts.last ?? ""]
        let directories: [Substring] = parts.dropLast().filter { shared?.contains($0) == false }
        let names: [Substring] =
            (isSplit && target != Self.defaultTarget ? directories : []) + [parts.last ?? "access.log"]
        return "/var/log/apus/" + names.joined(separator: "-").filter { !"${}".contains($0) }
    }

}

/// The hosts of one listener, by the targets of their logs.
struct NginxLoggedHosts {
    let listener: String
    private let defaultTargets: [String]
    /// The exact names and wildcards, in order.
    private var names: [String] = []
    private var positionsByName: [String: Int] = [:]
    private var namesByTarget: [String: [String]] = [:]
    private var namesByWildcard: [String: [String]] = [:]

    init(_ group: NginxImporter.ListenerServers, logs: NginxAccessLogs) {
        (listener, defaultTargets) = (group.listener, logs.targets(of: group.servers[group.defaultIndex]) ?? [])
        for server in group.servers {
            guard let targets = logs.targets(of: server) else { continue }
            // Of two servers with one name, the first gets the requests.
            for name in server.loggableNames where positionsByName[name] == nil {
                positionsByName[name] = names.count
                names.append(name)
                for target in targets { namesByTarget[target, default: []].append(name) }
                for suffix in name.domainSuffixes { namesByWildcard["*" + suffix, default: []].append(name) }
            }
        }
    }

    /// The targets that get any of the listener's requests.
    var targets: Set<String> { Set(namesByTarget.keys).union(defaultTargets) }

    /// Returns the alternative host conditions that select the listener's requests for any of these targets.
    func conditions(for targets: [String]) -> [Settings] {
        let selected: Set<String> = Set(targets.flatMap { namesByTarget[$0] ?? [] })
        var own: [String] = selected.sorted { positionsByName[$0] ?? 0 < positionsByName[$1] ?? 0 }
        func isOther(_ name: String) -> Bool { positionsByName[name] != nil && !selected.contains(name) }
        func exceptions(to pattern: String) -> [String] { namesByWildcard[pattern, default: []].filter(isOther) }
        func condition(_ hosts: [String], except excluded: [String]) -> Settings {
            var settings: Settings = Settings()
            if !hosts.isEmpty { settings.append(hosts.map(Setting.text), to: ["host"]) }
            if !excluded.isEmpty { settings.append(excluded.map(Setting.text), to: ["except_host"]) }
            return settings
        }
        var conditions: [Settings] = []
        if defaultTargets.contains(where: targets.contains) {
            conditions = [condition([], except: names.filter(isOther))]
            own = own.filter { $0.domainSuffixes.contains { isOther("*" + $0) } }
        }
        let whole: [String] = own.filter { exceptions(to: $0).isEmpty }
        if !whole.isEmpty { conditions.append(condition(whole, except: [])) }
        return conditions
            + own.filter { !exceptions(to: $0).isEmpty }.map { condition([$0], except: exceptions(to: $0)) }
    }
}

extension NginxDirective {
    fileprivate var writesAccessLog: Bool {
        name == "access_log" && firstArgument != "off" && firstArgument != NginxAccessLogs.nullDevice
    }

    private var serverNames: [String] {
        (block ?? []).filter { $0.name == "server_name" }.flatMap(\.arguments).map { $0.lowercased() }
    }

    /// Whether the server has a name that the `host` of a log output cannot express.
    var hasUnloggableName: Bool { serverNames.contains { $0.hasPrefix("~") || $0.hasSuffix(".*") } }

    /// The server's exact names and leading wildcards.
    fileprivate var loggableNames: [String] {
        serverNames.flatMap { $0.hasPrefix(".") ? [String($0.dropFirst()), "*" + $0] : [$0] }.filter {
            $0 != "_" && NameSyntax.isDomain($0.hasPrefix("*.") ? String($0.dropFirst(2)) : $0)
        }
    }
}
