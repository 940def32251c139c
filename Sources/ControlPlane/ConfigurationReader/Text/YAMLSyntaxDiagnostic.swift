import ApusConfiguration

/// A one-line message for a YAML failure, with a remedy for common causes.
struct YAMLSyntaxDiagnostic {
    private var message: String
    private var location: SourceLocation

    init(_ failure: YAMLParseFailure, in yaml: String) {
        switch failure {
        case .syntax(let error):
            if let typo = YAMLTypo(error, in: yaml) {
                location = typo.location
                message = "not valid YAML: \(typo.message)"
                return
            }
            location = YAMLSourceText.clamp(error.location, to: yaml)
            message = Self.formatMessage(error, in: yaml, at: location)
        case .nesting(let position):
            location = position
            message = "is nested too deeply"
        case .secondDocument(let position):
            location = position
            message = "must be a single YAML document; remove the \"---\" line and any other documents"
        }
    }

    func add(to report: ValidationReport, fileIndex: Int) {
        var position = location
        position.fileIndex = fileIndex
        report.addError(message, at: position)
    }

    private static func formatMessage(_ error: LibYAMLError, in yaml: String, at location: SourceLocation) -> String {
        guard !error.problem.isEmpty else { return "not valid YAML" }
        let position = error.context.map { context in
            let isElsewhere = context.location.line < location.line
            return context.text + (isElsewhere ? " that begins on line \(context.location.line), " : ", ")
        }
        let remedy = remedy(error, in: yaml, at: location).map { "; " + $0 } ?? ""
        return "not valid YAML: \(position ?? "")\(error.problem)\(remedy)"
    }

    private static func remedy(_ error: LibYAMLError, in yaml: String, at location: SourceLocation) -> String? {
        let problem = error.problem
        let line = YAMLSourceText.line(location.line, of: yaml)
        let rest = String(line.unicodeScalars.dropFirst(location.column - 1))
        if problem.contains("tab character") || (problem.contains("cannot start any token") && rest.first == "\t") {
            return "indent with spaces, not with tabs"
        }
        if let context = error.context?.text, context.contains("alias") || context.contains("an anchor") {
            return "put text that begins with * or & in quotes, such as \"*.example.com\""
        }
        if rest.hasPrefix("```") { return "remove the lines with ```, which are Markdown, not YAML" }
        if problem.contains("cannot start any token") {
            return "put text that begins with \(DiagnosticFormatter.quoted(String(rest.prefix(1)))) in quotes"
        }
        if line.contains("]:") {
            return "put an address that begins with [ in quotes, such as \"[::]:8080\""
        }
        if problem.contains("expected key") || problem.contains("'-' indicator") {
            return "check the indentation: keys of one mapping begin in the same column"
        }
        if problem.contains("expected ':'") {
            return "write KEY: VALUE"
        }
        if problem.contains("mapping values are not allowed") {
            return "put text that contains \": \" in quotes, and begin keys of one mapping in the same column"
        }
        return nil
    }
}
