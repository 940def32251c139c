import ApusConfiguration

// Imports logging and other process-wide nginx settings.

extension NginxImporter {
    /// Imports process-wide settings, such as logging.
    func readGlobalSettings(_ scope: NginxScope) {
        importedConfig.settings = directlyMappedSettings(for: .topLevel, in: scope)
        if importedConfig.settings["log.level"] == "error" || importedConfig.settings["log.level"] == "info" {
            importedConfig.settings["log.level"] = nil
        }
        let all: [NginxDirective] = scope.enclosingBlocks.joined().flatMap { [$0] + $0.descendants }
        for log in all where log.name == "error_log" && !["stderr", "/dev/stderr"].contains(log.firstArgument) {
            reportBehaviorDifference(log, "Apus logs errors to standard error, which systemd sends to the journal")
        }
        let logs: [NginxDirective] = all.filter { $0.name == "access_log" && $0.firstArgument != "off" }
        guard let log = logs.first else { return }
        for other in logs where other.arguments.prefix(2) != log.arguments.prefix(2) {
            diagnostics.add(.changed, other.text, at: other.position, "in Apus, all listeners share one access log")
        }
        let name = log.firstArgument.split(separator: "/").last.map(String.init) ?? "access.log"
        let isStandard = log.firstArgument == "/dev/stdout"
        importedConfig.settings["log.access.to"] = isStandard ? "stdout" : .text("/var/log/apus/\(name)")
        importedConfig.settings["log.access.format"] = accessLogFormat(of: log, in: scope)
        if log.firstArgument.hasPrefix("syslog:") {
            // nginx writes the target as `syslog:server=HOST,facility=local7,tag=nginx`.
            let options = log.firstArgument.dropFirst(7).split(separator: ",").map {
                $0.split(separator: "=", maxSplits: 1).map(String.init)
            }
            func value(_ name: String) -> String? { options.first { $0.first == name }?.last }
            let target = ImportedSyslogServer(
                address: value("server") ?? "/dev/log",
                facility: value("facility") ?? "local7",
                tag: value("tag")
            )
            importedConfig.settings["log.access.to"] = "syslog"
            importedConfig.settings["log.syslog"] = target.settings
        } else if !isStandard {
            reportBehaviorDifference(log, "the log moves to /var/log/apus/\(name): update the programs that read it")
        }
    }

    private func accessLogFormat(of log: NginxDirective, in scope: NginxScope) -> Setting {
        let combined =
            #"${client_ip} - ${user} [${time_clf}] "${request}" ${status} ${bytes_out} "${referer}" "${user_agent}""#
        let name = log.arguments.dropFirst().first { !$0.contains("=") } ?? "combined"
        guard name != "combined",
            let format = scope.allDirectives("log_format").last(where: { $0.firstArgument == name })
        else {
            return "combined"
        }
        let parts = format.arguments.dropFirst().filter { !$0.hasPrefix("escape=") }
        let (template, unsupported): (String, [String]) = NginxVariableTranslator(scope: scope).translateLogFormat(
            parts.joined()
        )
        if !unsupported.isEmpty {
            reportBehaviorDifference(format, "Apus logs - for \(unsupported.joined(separator: ", "))")
        }
        return template == combined ? "combined" : .text(template)
    }
}
