import ApusConfiguration

/// Builds an access log format from the literal text and the translated variables of another proxy's format.
struct ImportedLogFormat {
    /// How every access log of Apus differs from those of nginx and HAProxy.
    static let generalDifference: String =
        "The access log has each request's arrival time in UTC, a user only if Apus has authenticated one, and "
        + "REDACTED for secrets in URLs. Hosts and absolute URLs keep the client's spelling. An invalid request is "
        + "logged without its request line and headers."

    private(set) var text: String = ""
    /// The contexts in which the variables stand.
    private(set) var contexts: Set<LogFormatScanner.Context> = []
    private var scanner: LogFormatScanner = LogFormatScanner()

    mutating func append(literal: some StringProtocol) {
        scanner.scan(literal)
        text += literal
    }

    /// Appends the template for one variable, or a placeholder if it is nil.
    ///
    /// A missing value is `-` unless `mayBeEmpty` is set.
    mutating func append(template: String?, mayBeEmpty: Bool) {
        let context: LogFormatScanner.Context = scanner.scanVariable()
        contexts.insert(context)
        guard let template else { return text += context == .jsonValue ? "null" : mayBeEmpty ? "" : "-" }
        // A `-` inside a value of several parts, such as a path and its query, would change it.
        let hasParts: Bool = Template(template, isAccessLogFormat: true).parts.count > 1
        text += mayBeEmpty || hasParts ? template.replacing(#/\$\{([^}|]+)\}/#) { "${\($0.output.1)|}" } : template
    }
}
