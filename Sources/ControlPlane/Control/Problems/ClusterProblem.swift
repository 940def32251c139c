/// Something that needs an operator's attention, as `apus status` and the dashboard show it.
package struct ClusterProblem: Sendable, Equatable, Codable {
    package enum Level: String, Sendable, Codable {
        /// Requests fail because of the problem.
        case error
        case warning
    }

    /// A piece of the problem's sentence.
    package struct Part: Sendable, Equatable, Codable, ExpressibleByStringInterpolation {
        var text: String
        /// What the text names: `[nodes]`, `[certificates]`, `[pools, POOL]` or `[pools, POOL, BACKEND]`.
        var subject: [String]?

        private enum CodingKeys: String, CodingKey { case text, subject }

        package init(stringLiteral text: String) { self.text = text }

        init(_ text: String, subject: String...) { (self.text, self.subject) = (text, subject) }
    }

    var level: Level
    var parts: [Part]

    private enum CodingKeys: String, CodingKey { case level, parts }

    init(_ level: Level, _ parts: [Part]) { (self.level, self.parts) = (level, parts) }

    package var text: String { parts.map(\.text).joined() }
}
