/// A configuration value with its key path and location, and parsers for scalar types.
///
/// A parser reports an invalid value and returns nil; the section continues with a default, so that one pass finds
/// every error.
struct ConfigurationValue {
    var value: ConfigurationTree.Value
    var location: SourceLocation
    var path: String
    var report: ValidationReport
    /// The path without user-defined names and list indices, such as `pools.tls.ca`.
    var schemaPath: String = ""

    /// Reports an error at this value.
    func fail(_ message: String) {
        report.add(message, path: path, at: location)
    }

    /// Reports a value that is valid but probably a mistake.
    func warn(_ message: String) {
        report.warn(message, path: path, at: location)
    }

    /// Reports "must be ..., got ...", unless the value was already reported as invalid.
    func failExpecting(_ expected: String, remedy: String? = nil) {
        if case .invalid = value { return }
        let got = value.isEmpty ? "nothing" : value.displayText
        fail("must be \(expected), got \(got)" + (remedy.map { "; " + $0 } ?? ""))
    }

    /// A quoted or unquoted string; numbers are returned as written.
    func text(expecting expected: String = "text") -> String? {
        switch value {
        case .plain(let text) where !value.isEmpty: return text
        case .quoted(let text): return text
        case .secret:
            fail("is not kept secret, so it cannot use ${file:PATH}; write it out, or use ${env:NAME}")
            return nil
        case .plain, .list, .mapping, .invalid:
            failExpecting(expected)
            return nil
        }
    }

    /// A string that is never displayed, and so may be a secret from `${file:PATH}`.
    func secretText(expecting expected: String) -> String? {
        if case .secret(let text) = value { text } else { text(expecting: expected) }
    }

    /// The keys of a mapping; nil for any other value.
    var mappingKeys: [String]? { if case .mapping(let entries) = value { entries.map(\.key) } else { nil } }

    /// Whether the value is a keyword such as `auto`, ignoring case.
    func isKeyword(_ word: String) -> Bool { value.scalar?.lowercased() == word }

    /// Whether the value is `off`, `false` or another YAML spelling of false.
    var isOff: Bool { value.boolValue == false }

    /// Parses the value as an identifier, such as a pool name; see ``NameSyntax/isValidName(_:)``.
    func name() -> String? {
        guard let name = text(expecting: "a name") else { return nil }
        guard NameSyntax.isValidName(name) else {
            failExpecting(NameSyntax.nameRule)
            return nil
        }
        return name
    }

    /// An absolute path without a trailing `/`.
    ///
    /// `mayBeBundled` lets a rollout supply the file, which is unsafe for files that name sockets or hold secrets.
    func absolutePath(of what: String, or other: String? = nil, mayBeBundled: Bool = false) -> String? {
        let expected = (other.map { "\($0), or " } ?? "") + "the absolute path of \(what)"
        guard let path = text(expecting: expected) else { return nil }
        guard path.hasPrefix("/") || sharedFragment != nil, !path.hasSuffix("/"), NameSyntax.isPrintable(path) else {
            failExpecting(expected)
            return nil
        }
        guard let sharedFragment else { return path }
        return hostPath(path, in: sharedFragment, mayBeBundled: mayBeBundled)
    }

    func integer(in range: ClosedRange<Int>) -> Int? {
        if let number = value.scalar.flatMap(Quantity.integer), range.contains(number) { return number }
        failExpecting("\(range.lowerBound) to \(range.upperBound)")
        return nil
    }

    /// Parses `true`, `false` or a YAML synonym such as `on` or `off`.
    func boolean() -> Bool? {
        if let truth = value.boolValue { return truth }
        failExpecting("true or false")
        return nil
    }

    /// A duration such as `250ms`, `5s`, `2m` or `1h`.
    func duration(in range: ClosedRange<Duration>) -> Duration? {
        guard let duration = value.scalar.flatMap(Quantity.duration) else {
            failExpecting("a duration such as 250ms, 5s, 2m or 1h", remedy: Quantity.durationRemedy(value))
            return nil
        }
        guard range.contains(duration) else {
            failExpecting("\(Quantity.format(range.lowerBound)) to \(Quantity.format(range.upperBound))")
            return nil
        }
        return duration
    }

    /// A size in bytes, such as `512B`, `64KiB` or `1GiB`.
    func size(in range: ClosedRange<Int>) -> Int? {
        guard let size = value.scalar.flatMap(Quantity.size) else {
            failExpecting("a size such as 512B, 64KiB, 1MiB or 1GiB", remedy: Quantity.sizeRemedy(value))
            return nil
        }
        guard range.contains(size) else {
            failExpecting("\(Quantity.format(bytes: range.lowerBound)) to \(Quantity.format(bytes: range.upperBound))")
            return nil
        }
        return size
    }

    /// Parses the value as one of the given keywords, ignoring case.
    func choice(of names: [String]) -> String? {
        guard let text = value.scalar else {
            failExpecting(DiagnosticText.joinedWithOr(names))
            return nil
        }
        let lower = text.lowercased()
        if let name = names.first(where: { $0.lowercased() == lower }) { return name }
        if let truth = value.boolValue, names.contains("\(truth)") { return "\(truth)" }
        let near = value.isEmpty ? nil : report.closestName(to: text, among: names)
        failExpecting(
            DiagnosticText.joinedWithOr(names),
            remedy: near.map { "did you mean \(DiagnosticText.quoted($0))?" }
        )
        return nil
    }
}
