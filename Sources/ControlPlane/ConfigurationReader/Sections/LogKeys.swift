import ApusConfiguration

/// The keys of `log` and its sections, in the order in which error messages list them.
enum LogKeys {
    typealias Key = ConfigurationKey

    static let log: [Key] = [
        Key("level", .cases(Configuration.Log.Level.self)), Key("access", .either(destination, .section(access))),
        Key("syslog", .either(server, .section(syslog))), Key("max_message_size", .size(1 << 10...1 << 20)),
    ]
    static let access: [Key] = [
        Key("to", destination), Key("outputs", .list(.section(output))),
        Key("format", .either(.keyword(["json", "combined"]), .string("a template such as ${client_ip} ${status}"))),
        // A single name must be in a list too, so that a mistyped `false` is an error.
        Key("redact", .either(.boolean, .explicitList(.text))), Key("mask_client", .boolean),
    ]
    static let output: [Key] = [Key("to", destination), Key("match", .list(.section(condition))), Key("sample", .rate)]
    static let condition: [Key] = [
        Key("host", .list(.text)), Key("except_host", .list(.text)), Key("listener", .list(.text)),
        Key("status", .list(.statuses(100...999))), Key("failed", .boolean), Key("slower", .timeout),
    ]
    static let syslog: [Key] = [
        Key("address", server), Key("transport", .cases(Configuration.Syslog.Transport.self)),
        Key("facility", .cases(Configuration.Syslog.Facility.self)), Key("tag", .text),
    ]

    private static let destination: Key.ValueType = .either(.off, .either(.keyword(["stdout", "syslog"]), .file))
    private static let server: Key.ValueType = .string("HOST:PORT or unix:PATH")
}
