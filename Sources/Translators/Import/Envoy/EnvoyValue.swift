import ConfigurationReader

/// A value in Envoy's configuration, which records the fields that the importer looks up.
struct EnvoyValue {
    enum Value {
        case text(String)
        case list([EnvoyValue])
        case mapping([Entry])
    }

    struct Entry {
        var key: String
        var line: Int
        var document: EnvoyValue
        let receipt: DirectiveReceipt = DirectiveReceipt()
    }

    var value: Value
    var line: Int

    var text: String? { if case .text(let text) = value { text } else { nil } }

    /// Consumes and returns a field.
    subscript(key: String) -> Self? {
        let entry: Entry? = entries.first { $0.key == key }
        entry?.receipt.consume()
        return entry?.document
    }

    /// Consumes the fields at any depth, for a value that is reported as a whole.
    func consumeAll() {
        for entry in elements.flatMap(\.entries) {
            entry.receipt.consume()
            entry.document.consumeAll()
        }
    }

    /// The outermost fields that were not consumed, except those that only label a message or have no effect.
    var unread: [Entry] {
        elements.flatMap(\.entries).filter {
            !["@type", "name", "google_re2", "version_info", "total_weight"].contains($0.key)
        }
        .flatMap { $0.receipt.isConsumed ? $0.document.unread : [$0] }
    }
}

extension EnvoyValue {
    init(_ document: YAMLDocument) {
        line = document.line
        value =
            switch document.value {
            case .text(let text): .text(text)
            case .list(let elements): .list(elements.map { Self($0) })
            case .mapping(let entries):
                .mapping(entries.map { Entry(key: $0.key, line: $0.line, document: Self($0.document)) })
            }
    }

    /// Looks up a nested YAML value by a sequence of mapping keys.
    subscript(path: String...) -> EnvoyValue? { path.reduce(Optional(self)) { $0?[$1] } }
    /// The elements of a list.
    ///
    /// Any other value is treated as a list of one.
    var elements: [EnvoyValue] { if case .list(let elements) = value { elements } else { [self] } }
    /// The key-value pairs of a YAML mapping, or an empty array for a scalar or list.
    var entries: [Entry] { if case .mapping(let entries) = value { entries } else { [] } }
    /// A filter's configuration, looked up by the last component of its dotted name.
    func filterConfig(_ name: String) -> EnvoyValue? {
        entries.first { $0.key.split(separator: ".").last.map(String.init) == name }.flatMap { self[$0.key] }
    }
    /// The TLS context of a filter chain or cluster, under its current or deprecated key.
    var tlsContext: EnvoyValue? {
        if self["transport_socket", "name"]?.text?.hasSuffix("raw_buffer") ?? false { return nil }
        return self["transport_socket", "typed_config"] ?? self["tls_context"]
            ?? self["hidden_envoy_deprecated_tls_context"]
    }
    var isTrue: Bool { text == "true" }
    /// Parses an Envoy duration such as `0.25s` or `{seconds: 1}` into milliseconds.
    var durationInMilliseconds: Int? {
        if let text { return UnitConverter.parseMilliseconds(text, defaultUnitMilliseconds: 1_000) }
        let parts = [
            self["seconds"]?.text.flatMap(Int.init).map { Int(Int32(clamping: $0)) * 1_000 },
            self["nanos"]?.text.flatMap(Int.init).map { $0 / 1_000_000 },
        ]
        return parts.compactMap { $0 }.isEmpty ? nil : parts.reduce(0) { $0 + ($1 ?? 0) }
    }
    /// The duration in Apus syntax, or nil if it is zero or invalid.
    var durationSetting: Setting? { durationInMilliseconds.flatMap(UnitConverter.timeoutSetting) }
    /// The value of a timeout that zero disables, or nil if it is invalid.
    var timeoutSetting: Setting? { durationInMilliseconds == 0 ? UnitConverter.maxTimeout : durationSetting }
}
