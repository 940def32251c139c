import ApusConfiguration

/// The keys of `docker` and `kubernetes`, in the order in which error messages list them.
enum DynamicSourceKeys {
    typealias Key = ConfigurationKey

    static let docker: [Key] = [
        Key("socket", .string("the absolute path of the engine's socket")),
        Key("url", .string("the URL of a Docker engine, such as http://127.0.0.1:2375")),
        Key("listener", .list(.text)), Key("exposed_by_default", .boolean),
    ]
    static let kubernetes: [Key] = [
        Key("listener", .list(.text)),
        Key("server", .string("the URL of an API server, such as https://10.0.0.1:6443")), Key("token_file", .file),
        Key("ca", .file), Key("class", .text), Key("controller", .text), Key("without_class", .boolean),
        Key("namespace_selector", .text), Key("exclusive_hosts", .boolean), Key("external_hosts", .list(.text)),
        Key("config_map", object), Key("default_certificate", object), Key("publish_service", object),
        Key("publish_address", .list(.text)), Key("gateways", .section(gateways)),
    ]
    static let gateways: [Key] = [
        Key("service", object), Key("annotations", .named(.text)), Key("controller", .text),
        Key("first_port", .integer(1_024...65_536 - GatewaySettings.localPortCount)),
    ]

    private static let object: Key.ValueType = .string("a namespace and a name, such as apus/apus")
}
