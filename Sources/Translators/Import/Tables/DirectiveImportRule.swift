import Base
import ConfigurationReader

/// Specifies how a directive is imported.
///
/// ``NginxDirectiveTable``, ``HAProxyKeywordTable`` and ``EnvoyFieldTable`` have one rule per directive. When Apus
/// gains a feature, its directives move from `notImported` or `denied` to `mappedKey`.
enum DirectiveImportRule: Sendable {
    /// The directive maps directly to an Apus setting, given by its section, key and value conversion.
    case mappedKey(TargetSection, String, DirectiveValueConverter)
    /// Dedicated code imports the directive, as for `server` and `proxy_pass`.
    case handled
    /// The directive has no effect on clients or backends, for the given reason.
    case unneeded(String)
    /// Apus supports the directive but behaves differently; the string describes how.
    case changed(String)
    /// The directive is not imported.
    ///
    /// The string tells the user what to do instead.
    case notImported(String)
    /// The directive is unsupported, so requests that depend on it get a 501.
    ///
    /// The string tells the user how to fix it.
    case returns501(String)
    /// The directive is not imported, and its routes cannot serve without it; the string is the remedy.
    case broken(String)
    /// The directive is an unsupported access restriction, so affected requests are denied.
    ///
    /// The string is the remedy.
    case denied(String)
    /// The directive is an unsupported limit or filter, and its routes serve without it; the string is the remedy.
    case unprotected(String)
    /// The import rule is chosen from the directive's arguments.
    case byArguments(@Sendable ([String]) -> DirectiveImportRule)

    /// The import rule that applies to a directive with these arguments.
    func resolved(forArguments arguments: [String]) -> Self {
        if case .byArguments(let choose) = self { choose(arguments) } else { self }
    }

    /// Uses `rule` if the first argument is in `values`, and `other` if not.
    static func ifFirstArgument(isOneOf values: Set<String>, then rule: Self, else other: Self) -> Self {
        .byArguments { $0.first.map(values.contains) ?? false ? rule : other }
    }

    /// The diagnostic for a directive, or nil if it is imported exactly.
    ///
    /// `rule` is nil for an unknown directive. `arguments` are the directive's arguments.
    static func diagnostic(for rule: Self?, directive: String, arguments: [String], at position: FilePosition)
        -> ImportDiagnostic?
    {
        switch rule {
        case .handled, .mappedKey: nil
        case .byArguments(let choose):
            diagnostic(for: choose(arguments), directive: directive, arguments: arguments, at: position)
        case .changed(let advice):
            ImportDiagnostic(severity: .changed, position: position, directive: directive, advice: advice)
        case .unneeded(let why):
            ImportDiagnostic(severity: .unneeded, position: position, directive: directive, advice: why)
        case .notImported(let advice):
            ImportDiagnostic(severity: .notImported, position: position, directive: directive, advice: advice)
        case .returns501(let advice):
            ImportDiagnostic(severity: .returns501, position: position, directive: directive, advice: advice)
        case .unprotected(let advice):
            ImportDiagnostic(severity: .unprotected, position: position, directive: directive, advice: advice)
        case .broken(let advice):
            ImportDiagnostic(severity: .broken, position: position, directive: directive, advice: advice)
        case .denied(let advice):
            ImportDiagnostic(severity: .denied, position: position, directive: directive, advice: advice)
        case nil:
            ImportDiagnostic(
                severity: .notImported,
                position: position,
                directive: directive,
                advice: ImportDiagnostic.unknownAdvice
            )
        }
    }

    /// The Apus configuration section that a mapped key belongs to.
    enum TargetSection {
        case topLevel, listener, pool, route
    }
}

/// Converts a directive's arguments to an Apus value, or to nil if there is none.
struct DirectiveValueConverter: Sendable {
    let convert: @Sendable ([String]) -> Setting?

    /// The maximum number of attempts per request.
    static let maxAttemptsPerRequest = 5
    /// The advice for a source configuration that allows more attempts per request than Apus does.
    static let maxAttemptsAdvice =
        "Apus tries a request \(maxAttemptsPerRequest) times at most, including the first attempt"
    /// The advice for an imported HTTP/3 listener.
    ///
    /// HTTP/3 is left off because it needs a UDP port that the Apus system package does not open by default.
    static let http3Advice = "clients use HTTP/2 until you set http3: true for the listener"

    /// The advice for a source address that ``sourceAddress`` cannot convert.
    static let sourceAddressAdvice: String =
        "source_addresses takes only fixed addresses for a whole pool, so backends see an address of this host: "
        + "review their access rules, and consider send_proxy"

    /// Uses the directive's first argument as the Apus value, unchanged.
    static let firstArgument = Self { $0.first.map { .text($0) } }
    static let integer = Self { $0.first.flatMap(Int.init).map { .text("\($0)") } }
    /// Converts an nginx duration, which is in seconds if it has no unit.
    static let nginxDuration = Self {
        UnitConverter.parseMilliseconds($0.joined(separator: " "), defaultUnitMilliseconds: 1_000).flatMap(
            UnitConverter.timeoutSetting
        )
    }
    /// Converts an HAProxy duration, which is in milliseconds if it has no unit.
    static let haproxyDuration = Self {
        UnitConverter.parseHAProxyMilliseconds($0.first ?? "").flatMap(UnitConverter.timeoutSetting)
    }
    /// Converts a fixed source address, which has no port, variable or option such as `transparent`.
    static let sourceAddress: Self = Self { words in
        guard words.count == 1 else { return nil }
        let host: String = String(words[0].dropLast(words[0].hasSuffix(":0") ? 2 : 0).filter { $0 != "[" && $0 != "]" })
        return IPAddress(host) == nil ? nil : .text(host)
    }
    /// Converts a size such as `10m`, where 0 means no limit.
    static let byteSize = Self { words in
        UnitConverter.parseSize(words.first ?? "").map {
            $0 == 0 ? "unlimited" : .text(UnitConverter.formatted(bytes: $0))
        }
    }

    /// A conversion that ignores the arguments and always yields the given value.
    static func constant(_ setting: Setting) -> Self { Self { _ in setting } }
}

/// Parses and formats durations and sizes.
enum UnitConverter {
    /// The milliseconds in each unit.
    private static let timeUnits: [Substring: Double] = [
        "us": 0.001, "ms": 1, "s": 1_000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000,
        "M": 2_592_000_000, "y": 31_536_000_000,
    ]
    private static let sizeUnits: [String: Int] = ["": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30]
    /// The longest timeout, which replaces a disabled one.
    static let maxTimeout: Setting = .text(maxTimeoutText)
    static let maxTimeoutText: String = "\(Int(ClosedRange<Duration>.validTimeouts.upperBound / .seconds(3_600)))h"

    /// Parses a duration such as `90`, `1h 30m` or `0.25s` into milliseconds.
    ///
    /// `defaultUnitMilliseconds` is the default unit in milliseconds.
    static func parseMilliseconds(_ text: String, defaultUnitMilliseconds: Double) -> Int? {
        var rest = text.filter { !$0.isWhitespace }[...]
        guard !rest.isEmpty else { return nil }
        var sum = 0.0
        while !rest.isEmpty {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            let name = rest[digits.endIndex...].prefix(while: \.isLetter)
            guard let number = Double(digits), let unit = name.isEmpty ? defaultUnitMilliseconds : timeUnits[name]
            else { return nil }
            sum += number * unit
            rest = rest[name.endIndex...]
        }
        return sum < 1e12 ? Int(sum.rounded(.up)) : nil
    }

    /// Parses an HAProxy duration into milliseconds.
    ///
    /// `15min` is read as `15m`.
    static func parseHAProxyMilliseconds(_ text: String) -> Int? {
        let unit = text.prefixMatch(of: compiledOnce(#/\d+(?:us|ms|[smhd])/#)).map { String($0.output) }
        return parseMilliseconds(unit ?? text, defaultUnitMilliseconds: 1)
    }

    /// Formats a timeout given in milliseconds.
    ///
    /// Returns nil for 0.
    static func timeoutSetting(milliseconds time: Int) -> Setting? {
        guard time > 0 else { return nil }
        if time.isMultiple(of: 3_600_000) { return "\(time / 3_600_000)h" }
        if time > 120_000, time.isMultiple(of: 60_000) { return "\(time / 60_000)m" }
        return time.isMultiple(of: 1_000) ? "\(time / 1_000)s" : "\(time)ms"
    }

    /// Formats a number of seconds in the largest unit that gives a whole number.
    static func formattedDuration(_ seconds: Int) -> String {
        for (unit, name) in [(86_400, "d"), (3_600, "h"), (60, "m")] where seconds > 0 && seconds.isMultiple(of: unit) {
            return "\(seconds / unit)\(name)"
        }
        return "\(seconds)s"
    }

    /// Parses a size such as `10m`, `512k` or `1048576` into bytes.
    static func parseSize(_ text: String) -> Int? {
        let digits = text.prefix(while: \.isNumber)
        guard let number = Int(digits), number < 1 << 30,
            let unit = sizeUnits[text.dropFirst(digits.count).lowercased()]
        else { return nil }
        return number * unit
    }

    /// Parses a size as ``formatted(bytes:)`` writes it.
    static func parseFormattedSize(_ text: String) -> Int? { parseSize(text.filter { $0 != "i" && $0 != "B" }) }

    /// Formats a byte count in the largest unit that gives a whole number.
    static func formatted(bytes: Int) -> String {
        let units = ["B", "KiB", "MiB", "GiB"]
        var (size, unit) = (bytes, 0)
        while size > 0, size.isMultiple(of: 1 << 10), unit < units.count - 1 {
            size >>= 10
            unit += 1
        }
        return "\(size)\(units[unit])"
    }
}
