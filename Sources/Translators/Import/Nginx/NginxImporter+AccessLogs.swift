import ApusConfiguration
import ConfigurationReader

// Imports `access_log`: one destination, or an output with conditions for each destination of a server.

extension NginxImporter {
    /// The servers of an imported listener.
    struct ListenerServers {
        var listener: String
        var servers: [NginxDirective]
        var defaultIndex: Int
    }

    /// Imports the format and the first destination, which ``splitAccessLog(among:_:)`` may replace.
    func readAccessLogs(_ scope: NginxScope) {
        let logs: [NginxDirective] = NginxAccessLogs.directives(in: scope)
        guard let first = logs.first else { return }
        let all: NginxAccessLogs = NginxAccessLogs(scope)
        let log: NginxDirective = logs.first { $0.firstArgument == all.targets.first } ?? first
        importedConfig.settings["log.access.to"] = .text(all.destination(of: log.firstArgument))
        importedConfig.settings["log.access.format"] = accessLogFormat(named: log.logFormatName, in: scope)
        var (reported, hasSyslog): (Set<String>, Bool) = ([], false)
        // A log that every server overrides gets no requests.
        let unused: [NginxDirective] = scope.peek("access_log").filter {
            $0 != log && !all.writes(to: $0.firstArgument)
        }
        for other in logs where !unused.contains(other) {
            let (target, destination): (String, String) = (
                other.firstArgument, all.destination(of: other.firstArgument)
            )
            guard
                all.isSplit
                    ? all.writes(to: target) && !all.locationLogs.contains(other) : target == log.firstArgument
            else {
                reportBehaviorDifference(
                    other,
                    "Apus selects logs by server, not by location, so these requests go to another log"
                )
                continue
            }
            if other.logFormatName != log.logFormatName {
                reportBehaviorDifference(other, "in Apus, all access logs have one format: \(log.logFormatName)")
            }
            guard reported.insert(target).inserted, destination != "stdout" else { continue }
            if all.isExcess(target) {
                let limit: String = "Apus has at most \(Configuration.Log.maxAccessOutputs) access logs"
                reportBehaviorDifference(other, "\(limit), so this one shares \(destination) with others")
            } else if destination != "syslog", target.contains("$") {
                let advice: String = "for separate files, add entries with match to log.access.outputs"
                reportBehaviorDifference(
                    other,
                    "a log's path cannot have variables, so all its lines go to \(destination): \(advice)"
                )
            } else if destination != "syslog" {
                reportBehaviorDifference(other, "the log moves to \(destination): update the programs that read it")
            } else if !hasSyslog {
                hasSyslog = true
                importedConfig.settings["log.syslog"] = Self.syslogServer(target).settings
            } else {
                reportBehaviorDifference(other, "Apus has one syslog server, facility and tag, and uses the first")
            }
        }
    }

    /// Replaces the one destination with outputs if the servers have different logs or several.
    ///
    /// Call it after the `stream` blocks are read, so that the outputs leave out their listeners.
    func splitAccessLog(among listeners: [ListenerServers], _ scope: NginxScope) {
        let all: NginxAccessLogs = NginxAccessLogs(scope)
        guard let format = importedConfig.settings["log.access.format"] else { return }
        let hasStreams: Bool = importedConfig.listeners.count > listeners.count
        guard all.isSplit else {
            if hasStreams, let log = NginxAccessLogs.directives(in: scope).first {
                let advice: String = "to leave them out, use log.access.outputs with match.listener"
                reportBehaviorDifference(log, "the log also gets TCP and UDP lines: \(advice)")
            }
            return
        }
        for group in listeners {
            let fallback: [String]? = all.targets(of: group.servers[group.defaultIndex])
            for server in group.servers
            where server.hasUnloggableName && all.targets(of: server) ?? fallback != fallback {
                reportBehaviorDifference(
                    server.block?.first { $0.name == "server_name" } ?? server,
                    "a log cannot be selected by a regex or a trailing wildcard, so the default server's log gets these requests"
                )
            }
        }
        let hostsByListener: [NginxLoggedHosts] = listeners.map { NginxLoggedHosts($0, logs: all) }
        var listenersByTarget: [String: [Int]] = [:]
        for (index, hosts) in hostsByListener.enumerated() {
            for target in hosts.targets { listenersByTarget[target, default: []].append(index) }
        }
        let outputs: [Setting] = all.targetsByOutput.compactMap { targets in
            // Listeners with the same conditions share them.
            var groups: [(hosts: [Settings], listeners: [Setting])] = []
            for listener in Set(targets.flatMap { listenersByTarget[$0] ?? [] }).sorted().map({ hostsByListener[$0] }) {
                let hosts: [Settings] = listener.conditions(for: targets)
                if let index = groups.firstIndex(where: { $0.hosts == hosts }) {
                    groups[index].listeners.append(.text(listener.listener))
                } else {
                    groups.append((hosts, [.text(listener.listener)]))
                }
            }
            let conditions: [Setting] = groups.flatMap { group in
                group.hosts.map { hosts -> Setting in
                    var condition: Settings = hosts
                    if hasStreams || group.listeners.count < listeners.count {
                        condition.append(group.listeners, to: ["listener"])
                    }
                    return .mapping(condition)
                }
            }
            guard !conditions.isEmpty else { return nil }
            var output: Settings = Settings()
            output["to"] = .text(all.destination(of: targets[0]))
            if !conditions.contains(.mapping(Settings())) { output.append(conditions, to: ["match"]) }
            return .mapping(output)
        }
        if !outputs.isEmpty { importedConfig.settings["log.access"] = ["format": format, "outputs": .list(outputs)] }
    }

    /// Parses a target such as `syslog:server=HOST,facility=local7,tag=nginx`.
    private static func syslogServer(_ target: String) -> ImportedSyslogServer {
        let options: [[String]] = target.dropFirst("syslog:".count).split(separator: ",").map {
            $0.split(separator: "=", maxSplits: 1).map(String.init)
        }
        func value(_ name: String) -> String? { options.first { $0.first == name }?.last }
        return ImportedSyslogServer(
            address: value("server") ?? "/dev/log",
            facility: value("facility") ?? "local7",
            tag: value("tag")
        )
    }
}

extension NginxDirective {
    fileprivate var logFormatName: String { arguments.dropFirst().first { !$0.contains("=") } ?? "combined" }
}
