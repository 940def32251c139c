package import Rollouts

/// One rollout as the admin API tells it; times are seconds since 1970.
package struct RolloutReport: Sendable, Equatable, Codable {
    package struct Step: Sendable, Equatable, Codable {
        package var hosts: [String]
        /// Nil before it has begun.
        package var began: Double?

        private enum CodingKeys: String, CodingKey { case hosts, began }
    }

    package var id: String
    package var number: Int
    package var hash: String
    /// The number of what hosts have served before.
    package var base: Int?
    /// `running`, `done`, `abandoned` or `rejected`.
    package var state: String
    package var steps: [Step]
    package var began: Double
    package var ended: Double?
    /// These three are left out for who may not roll out: errors quote the configuration.
    package var by: String?
    package var note: String?
    package var reasons: [String]?

    private enum CodingKeys: String, CodingKey {
        case id, number, hash, base, state, steps, began, ended, by, note, reasons
    }

    package init(_ rollout: Rollout) {
        func seconds(_ time: UInt64) -> Double? { time == 0 ? nil : Double(time) / 1_000 }
        (id, number, hash, base) = (
            String(rollout.id, radix: 16), rollout.edition.number, rollout.edition.hash, rollout.base?.number
        )
        (state, steps) = (rollout.state.rawValue, rollout.steps.map { Step(hosts: $0.hosts, began: seconds($0.began)) })
        (began, ended) = (seconds(rollout.times.began) ?? 0, seconds(rollout.times.ended))
        (by, note, reasons) = (rollout.wish.by, rollout.wish.note, rollout.reasons)
    }
}

/// The body of `/v1/rollouts`.
package struct RolloutsDocument: Sendable, Equatable, Codable {
    /// A living member.
    package struct Member: Sendable, Equatable, Codable {
        package enum Part: String, Sendable, Codable {
            case takes = "takes"
            /// Its host has no section `rollout`.
            case own = "own"
            /// It runs a release without rollouts, or the cluster has no key.
            case earlier = "earlier"
            case silent = "silent"
        }

        package var name: String
        package var host: String
        package var part: Part
        /// The number of the configuration that it serves.
        package var serves: Int?
        package var errors: [String]?

        private enum CodingKeys: String, CodingKey { case name, host, part, serves, errors }

        package init(name: String, host: String, part: Part, serves: Int? = nil, errors: [String]? = nil) {
            (self.name, self.host, self.part, self.serves, self.errors) = (name, host, part, serves, errors)
        }
    }

    /// The one that holds first.
    package var rollouts: [RolloutReport]
    /// The number of what hosts serve that no running rollout has reached.
    package var settled: Int?
    package var members: [Member]
    /// What the running rollout waits for.
    package var progress: String?
    /// In the answer to a command: the ID of the rollout that it has begun or ended.
    package var id: String?

    private enum CodingKeys: String, CodingKey { case rollouts, settled, members, progress, id }

    package init(_ book: RolloutBook, members: [Member], progress: String?) {
        (rollouts, settled, self.members, self.progress) = (
            book.rollouts.map(RolloutReport.init), book.settled?.number, members, progress
        )
    }

    /// The same for everybody who may see the page.
    package var withoutTexts: Self {
        var plain = self
        for index in rollouts.indices {
            (plain.rollouts[index].by, plain.rollouts[index].note, plain.rollouts[index].reasons) = (nil, nil, nil)
        }
        for index in members.indices { plain.members[index].errors = nil }
        return plain
    }
}

/// What an operator wants rolled out.
package enum RolloutSubject: Sendable, Equatable {
    /// A bundle that has been sent to the node, by its hash.
    case bundle(String)
    /// An earlier configuration by its number; nil for the one before the present, or for the end of a running rollout.
    case earlier(Int?)
}

/// Why a command about rollouts is not carried out.
package struct RolloutRefusal: Error {
    package var text: String

    package init(_ text: String) { self.text = text }
}

/// Knows the rollouts of the cluster, and begins them.
package protocol RolloutDesk: Sendable {
    func report() async -> RolloutsDocument
    /// Takes the next part of a packed bundle.
    func receive(_ part: [UInt8], at offset: Int, of hash: String) throws(RolloutRefusal)
    /// Returns the ID of the rollout that it has begun or ended.
    func begin(_ subject: RolloutSubject, _ wish: Rollout.Wish) async throws(RolloutRefusal) -> UInt64
    /// The packed bundle of a number; nil for the configuration that is served.
    func bundle(_ number: Int?) async throws(RolloutRefusal) -> [UInt8]
}
