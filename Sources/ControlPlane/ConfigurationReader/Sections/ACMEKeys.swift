import ApusConfiguration

/// The keys of `certificates` and its sections, in the order in which error messages list them.
enum ACMEKeys {
    typealias Key = ConfigurationKey

    static let certificates: [Key] = [
        Key("email", .string("an email address that you monitor, not one at example.com"), .rollouts),
        Key("acme_server", .either(.keyword(serverNames), .section(server)), .rollouts),
        Key("account", .section(account), .rollouts), Key("challenge", .cases(ACMESettings.Challenge.self), .rollouts),
        Key("dns", .section(dns)), Key("profile", .text, .rollouts), Key("chain", .text, .rollouts),
        Key("on_demand", .section(onDemand), .rollouts),
    ]
    static let server: [Key] = [
        Key("url", .string("a URL that begins with https://"), .rollouts), Key("ca", .file, .rollouts),
    ]
    static let account: [Key] = [Key("key_id", .text, .rollouts), Key("hmac_file", .file, .rollouts)]
    static let dns: [Key] = [
        Key("exec", .either(program, .section(hooks))), Key("server", .nameServer), Key("key_name", .text),
        Key("key_file", .file), Key("wait", .duration(.zero ... .seconds(3_600))),
    ]
    static let hooks: [Key] = [Key("present", program), Key("cleanup", program)]
    static let onDemand: [Key] = [
        Key(
            "ask",
            .string("an http or https URL without credentials, such as http://127.0.0.1:8000/allowed"),
            .rollouts
        )
    ]

    static let serverNames: [String] = ACMESettings.ACMEServer.wellKnownServersByName.keys.sorted()
    private static let program: Key.ValueType = .string("the absolute path of a program")
}
