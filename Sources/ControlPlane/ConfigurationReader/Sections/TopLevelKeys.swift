import ApusConfiguration

/// The top-level keys and the node's own sections, in the order in which error messages list them.
package enum TopLevelKeys {
    package typealias Key = ConfigurationKey

    /// Every key of the configuration, named by its path, such as `listeners.tls.ciphers`.
    package static let all: [Key] = root.flatMap(\.flattened)

    package static let root: [Key] = [
        Key("node", .section(node)), Key("cluster", .section(cluster)),
        Key("listeners", .named(.section(ListenerKeys.listener)), .tenants), PoolKeys.pools,
        Key("health", .section(health)), Key("admin", .either(.off, .section(admin))),
        Key("metrics", .either(.off, .section(metrics))), Key("drain", .section(drain), .rollouts),
        Key("log", .section(LogKeys.log)), Key("resolver", .section(resolver), .rollouts),
        Key("certificates", .section(ACMEKeys.certificates), .rollouts),
        Key("traces", .either(.off, .section(traces)), .rollouts), Key("maps", .named(.section(map)), .rollouts),
        Key("docker", .section(DynamicSourceKeys.docker)), Key("kubernetes", .section(DynamicSourceKeys.kubernetes)),
        Key("rollout", .either(.boolean, .section(rollout))), Key("include", .list(.text), .rollouts),
    ]
    static let node: [Key] = [
        Key("name", .text), Key("host", .text), Key("zone", .text), Key("threads", .either(auto, .integer(1...256))),
        Key("state_directory", .directory), Key("max_connections", .either(auto, .integer(.validConcurrencyLimits))),
        Key("max_requests", .integer(.validConcurrencyLimits)),
        Key("max_memory", .either(auto, .size(16 << 20...1 << 50))),
        Key("cache_memory", .either(auto, .size(1 << 20...1 << 50))),
    ]
    static let cluster: [Key] = [
        Key("name", .text), Key("address", gossipAddress), Key("interface", .string("the name of an interface")),
        Key("network", .string("a network such as 10.0.0.0/24")), Key("advertise", gossipAddress),
        Key("join", .list(.string("HOST:PORT"))), Key("key_file", .file), Key("insecure", .boolean),
        // Shorter intervals waste packets, and longer ones make in-flight counts stale.
        Key("gossip_interval", .duration(.milliseconds(20) ... .seconds(1))),
        Key("join_timeout", .duration(.zero ... .seconds(600))),
    ]
    static let health: [Key] = [Key("socket", .text), Key("address", listenAddress)]
    static let admin: [Key] = [
        Key("address", .list(listenAddress)), Key("token_file", .file),
        Key("commands", .cases(Configuration.AdminAccess.CommandPolicy.self)), Key("hosts", .list(.text)),
    ]
    static let metrics: [Key] = [Key("address", listenAddress)]
    static let drain: [Key] = [Key("notice", .upToOneDay, .rollouts), Key("deadline", .upToOneDay, .rollouts)]
    static let resolver: [Key] = [
        Key("servers", .list(.nameServer), .rollouts), Key("interval", .either(ttl, .section(ttlRange)), .rollouts),
        Key("hold", .either(holdTime, .section(hold)), .rollouts),
        Key("timeout", .duration(.milliseconds(100) ... .seconds(30)), .rollouts),
    ]
    static let ttlRange: [Key] = [Key("min", ttl, .rollouts), Key("max", ttl, .rollouts)]
    static let hold: [Key] = [Key("empty", holdTime, .rollouts), Key("failed", holdTime, .rollouts)]
    static let traces: [Key] = [
        Key("to", .string("the URL of an OTLP/HTTP collector, such as http://127.0.0.1:4318"), .rollouts),
        Key("sample", .either(.rate, .section(ListenerKeys.sampling)), .rollouts),
        Key("headers", .named(.list(.text)), .rollouts), Key("ca", .file, .rollouts),
        Key("attributes", .named(.text), .rollouts), Key("queue", .size(1 << 20...1 << 30), .rollouts),
    ]
    static let map: [Key] =
        [Key("key", .string(#"a template with a variable, such as "${host}""#), .rollouts)]
        + VariableMapDefinition.Kind.allCases.map { Key($0.rawValue, mapTable, .rollouts) }
        + [Key("default", .text, .rollouts), Key("ignore_case", .boolean, .rollouts)]
    static let rollout: [Key] = [Key("directory", .list(.directory)), Key("token_file", .file)]

    private static let auto: Key.ValueType = .keyword(["auto"])
    private static let gossipAddress: Key.ValueType = .string("an IP address with a port")
    private static let listenAddress: Key.ValueType = .string("an IP address with a port, or unix:PATH")
    private static let ttl: Key.ValueType = .duration(.milliseconds(100) ... .seconds(86_400))
    private static let holdTime: Key.ValueType = .duration(.zero ... .seconds(30 * 86_400))
    private static let mapTable: Key.ValueType = .either(
        .string("a mapping of keys and values, or the absolute path of a map file"),
        .named(.text)
    )
}
