/// A YAML mapping in the configuration, validated against its list of allowed keys.
struct Section {
    let field: ConfigurationValue
    /// The legacy name under which a key is written, by its current name.
    private var legacyKeysByCurrentName: [String: String] = [:]

    /// Wraps a mapping and reports its unknown keys.
    ///
    /// - Parameters:
    ///   - field: The value; if it is not a mapping, an error is reported and the result is nil.
    ///   - keys: The allowed keys.
    ///   - later: Keys of features that this version does not support.
    init?(_ field: ConfigurationValue, keys: [String], later: [String] = []) {
        guard case .mapping(let entries) = field.value else {
            field.failExpecting(
                "a mapping with the key\(keys.count == 1 ? "" : "s") \(keys.joined(separator: ", "))",
                remedy: field.value.isEmpty
                    ? "indent its contents, or remove the key"
                    : field.value.scalar.flatMap { Self.missingSpaceHint($0, among: keys) }
            )
            return nil
        }
        self.field = field
        for entry in entries where !keys.contains(entry.key) {
            let name = LegacyNames.resolve(entry.key)
            if keys.contains(name), field.entry(name) == nil {
                legacyKeysByCurrentName[name] = entry.key
                continue
            }
            let message =
                if keys.contains(name) {
                    "is an older name for \(name), which is also set; remove it"
                } else if later.contains(entry.key) {
                    "not supported by this version; remove it"
                } else {
                    "unknown key" + Self.unknownKeyHint(for: entry.key, among: keys, report: field.report)
                }
            let path = DiagnosticText.keyPath(field.path, key: entry.key)
            field.report.add(message, path: path, at: entry.keyLocation)
        }
        // If the parent key is forbidden and already reported, do not report its nested keys too.
        if field.report.isFragment || field.report.shared != nil, field.isKeyAllowed {
            for key in keys { self.field(key)?.requireAllowedKey() }
        }
    }

    private static func unknownKeyHint(for key: String, among keys: [String], report: ValidationReport) -> String {
        if let name = KeySynonyms.equivalentKey(for: key, among: keys) {
            return "; did you mean \(DiagnosticText.quoted(name))?"
        }
        if let remedy = Self.missingSpaceHint(key, among: keys) { return "; \(remedy)" }
        return report.hint(for: key, among: keys, otherwise: "known keys are \(keys.joined(separator: ", "))")
    }

    /// The remedy for text such as `pool:web`, which YAML parses as one scalar.
    private static func missingSpaceHint(_ text: String, among keys: [String]) -> String? {
        guard let colon = text.firstIndex(of: ":"), keys.contains(String(text[..<colon])) else { return nil }
        return "put a space after the colon of \(DiagnosticText.quoted("\(text[...colon])"))"
    }

    /// The value of a key; nil when the section has no such key.
    func field(_ key: String) -> ConfigurationValue? {
        var value = field.entry(legacyKeysByCurrentName[key] ?? key)
        value?.schemaPath = field.schemaPath(of: key)
        return value
    }

    /// The value of a required key; `purpose` explains the key in the error message.
    func required(_ key: String, _ purpose: String) -> ConfigurationValue? {
        if let found = field(key) { return found }
        field.report.add(
            "required key is missing; \(purpose)",
            path: DiagnosticText.keyPath(field.path, key: key),
            at: field.location
        )
        return nil
    }

    /// Parses a key, or returns the default if it is missing or invalid.
    func read<Value>(_ key: String, default standard: Value, _ read: (ConfigurationValue) -> Value?) -> Value {
        field(key).flatMap(read) ?? standard
    }

    /// Reads a key that may be missing.
    func readOptional<Value>(_ key: String, _ read: (ConfigurationValue) -> Value?) -> Value? {
        field(key).flatMap(read)
    }
}
