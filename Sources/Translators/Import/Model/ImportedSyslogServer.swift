import ConfigurationReader

/// A syslog server in the source configuration.
struct ImportedSyslogServer {
    /// The syslog server's `host[:port]` or Unix socket path.
    var address: String
    /// The syslog facility, such as `local0`.
    var facility: String?
    /// The syslog tag, which identifies the program in each message.
    var tag: String?

    /// The facilities that Apus supports.
    private static let supportedFacilities = Set((0...7).map { "local\($0)" } + ["daemon", "user"])

    /// The `log.syslog` section, or nil if the defaults suffice.
    var settings: Setting? {
        var settings = Settings()
        if address.hasPrefix("/") || address.hasPrefix("unix:") {
            let path = address.hasPrefix("unix:") ? address : "unix:" + address
            if path != "unix:/dev/log" { settings["address"] = .text(path) }
        } else {
            settings["address"] = .text(NginxProxyPassTarget.address(address, defaultPort: 514))
        }
        settings["facility"] = facility.flatMap { Self.supportedFacilities.contains($0) ? .text($0) : nil }
        settings["tag"] = tag.map { .text($0) }
        return settings.isEmpty ? nil : .mapping(settings)
    }
}
