/// The chosen backend of a `single_active` pool, as one node sees it.
package struct ActiveBackendReport: Sendable, Equatable, Codable {
    package enum Quorum: String, Sendable {
        case redundant
        /// Losing or restarting one more voter closes all sessions.
        case noSpareHost = "no_spare_host"
        /// Without the setting, losing one of two hosts stops writes because most servers do not respond.
        case tooFewWitnesses = "too_few_witnesses"
        case lost
    }

    /// The backend's name, or nil before the first choice.
    package var backend: String?
    /// Why the previous backend was replaced, such as `failed`.
    package var reason: String?
    /// The member that made the choice.
    package var decider: String?
    /// Whether new clients wait for the sessions on the previous backend to close.
    package var isSwitching: Bool = false
    /// Why members may not be using the backend, by member name.
    package var disagreements: [String: String] = [:]
    /// The raw value of a ``Quorum``, which without that setting is nil, `too_few_witnesses` or `lost`.
    package var quorum: String?
    /// The members that currently report no such `single_active` pool; not part of the JSON.
    package var nonparticipants: [String] = []
    /// Why the node has no quorum, and the settings that may allow two writers.
    package var warnings: [String] {
        get { nonemptyWarnings ?? [] }
        set { nonemptyWarnings = newValue.isEmpty ? nil : newValue }
    }
    private var nonemptyWarnings: [String]?
    /// The single failures that would stop writes or allow two writers.
    package var notes: [String] {
        get { nonemptyNotes ?? [] }
        set { nonemptyNotes = newValue.isEmpty ? nil : newValue }
    }
    private var nonemptyNotes: [String]?

    private enum CodingKeys: String, CodingKey {
        case backend, reason, decider = "decided_by", isSwitching = "switching", disagreements, quorum
        case nonemptyWarnings = "warnings", nonemptyNotes = "notes"
    }

    package init() {}

    /// The choice and the warnings as one line of text, and a line for each note.
    package var lines: [String] { [summary] + notes.map { "note: \($0)" } }

    private var summary: String { warnings.reduce(choiceSummary) { "\($0); warning: \($1)" } }

    private var choiceSummary: String {
        guard let backend, let reason, let decider else { return "none chosen yet" }
        let choice: String =
            "\(isSwitching ? "switching to " : "")\(backend) (reason: \(reason), decided by \(decider))"
        return disagreements.sorted { $0.key < $1.key }.reduce(choice) { "\($0); \($1.key): \($1.value)" }
    }
}
