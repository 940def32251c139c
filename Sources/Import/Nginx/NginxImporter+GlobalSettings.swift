import ApusConfiguration

// Logs and other settings for the whole node.

extension NginxImporter {
    /// Imports process-wide settings, such as logging.
    func readGlobalSettings(_ scope: NginxScope) {
        site.settings = mappedSettings(of: .topLevel, in: scope)
        if site.settings["log.level"] == "error" || site.settings["log.level"] == "info" {
            site.settings["log.level"] = nil
        }
        let logs = scope.enclosingBlocks.joined().flatMap { directive in
            directive.name == "access_log" ? [directive] : (directive.block ?? []).filter { $0.name == "access_log" }
        }.filter { $0.argument != "off" }
        guard let log = logs.first else { return }
        for other in logs.dropFirst() where other.argument != log.argument {
            remarks.add(.changed, other.text, at: other.position, "all listeners share one access log")
        }
        let name = log.argument.split(separator: "/").last.map(String.init) ?? "access.log"
        let isStandard = log.argument == "/dev/stdout"
        site.settings["log.access.to"] = isStandard ? "stdout" : .text("/var/log/apus/\(name)")
        site.settings["log.access.format"] = format(of: log, in: scope)
        if log.argument.hasPrefix("syslog:") {
            // syslog:server=HOST,facility=local7,tag=nginx
            let options = log.argument.dropFirst(7).split(separator: ",").map {
                $0.split(separator: "=", maxSplits: 1).map(String.init)
            }
            func value(_ name: String) -> String? { options.first { $0.first == name }?.last }
            let target = SyslogTarget(
                address: value("server") ?? "/dev/log",
                facility: value("facility") ?? "local7",
                tag: value("tag")
            )
            site.settings["log.access.to"] = "syslog"
            site.settings["log.syslog"] = target.settings
        }
    }

    private func format(of log: NginxDirective, in scope: NginxScope) -> Setting {
        let combined =
            #"${client_ip} - ${user} [${time_clf}] "${request}" ${status} ${bytes_out} "${referer}" "${user_agent}""#
        let name = log.arguments.dropFirst().first { !$0.contains("=") } ?? "combined"
        guard name != "combined", let format = scope.allDirectives("log_format").last(where: { $0.argument == name })
        else {
            return "combined"
        }
        let parts = format.arguments.dropFirst().filter { !$0.hasPrefix("escape=") }
        guard let template = NginxTemplate(scope: scope).template(parts.joined(), isForLog: true) else {
            remarks.add(
                .notImported,
                "log_format \(name)",
                at: format.position,
                "set log.access.format; the json format includes every log field"
            )
            return "json"
        }
        return template == combined ? "combined" : .text(template)
    }
}
