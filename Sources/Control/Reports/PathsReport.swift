/// Which members reach which, as they found out when an operator asked; the answer to `POST /v1/members/check`.
package struct PathsReport: Sendable, Equatable, Codable {
    /// A member that was to be reached and was asked.
    package struct Member: Sendable, Equatable, Codable {
        package var name: String
        /// Where it takes packets and transfers, as it advertises.
        package var address: String
        /// Whether it counts as living; others died within the last ten minutes.
        package var living: Bool
        /// Whether it answered the question which members it reaches.
        package var answer: Answer

        private enum CodingKeys: String, CodingKey { case name, address, living, answer }

        /// States what is known of a member.
        package init(name: String, address: String, living: Bool = true, answer: Answer = .told) {
            self.name = name
            self.address = address
            self.living = living
            self.answer = answer
        }
    }

    /// Whether a member answered the question which others it reaches.
    package enum Answer: String, Sendable, Equatable, Codable {
        /// It answered which members it reaches.
        case told = "told"
        /// It runs a release that cannot answer that.
        case older = "older"
        /// It could not be asked over TCP, or did not answer in time.
        case silent = "silent"
    }

    /// A path from one member to another on which UDP, TCP or both do not get through, or may not.
    package struct Fault: Sendable, Equatable, Codable {
        package var from: String
        /// The member that is to be reached.
        package var to: String
        /// Whether UDP passes; nil when that was not found out.
        package var udp: Bool?
        /// Whether TCP passes; nil when that was not found out.
        package var tcp: Bool?

        /// States what does not pass.
        package init(from: String, to: String, udp: Bool?, tcp: Bool?) {
            self.from = from
            self.to = to
            self.udp = udp
            self.tcp = tcp
        }

        /// Writes every key, null where there is nothing.
        package func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(from, forKey: .from)
            try container.encode(to, forKey: .to)
            try container.encode(udp, forKey: .udp)
            try container.encode(tcp, forKey: .tcp)
        }

        private enum CodingKeys: String, CodingKey {
            case from, to, udp, tcp
        }
    }

    /// The members, the node that was asked included, by name.
    package var members: [Member]
    /// The number of paths on which both UDP and TCP get through.
    package var passing: Int
    /// All other paths from members that answered.
    package var faults: [Fault]

    private enum CodingKeys: String, CodingKey { case members, passing, faults }

    package init(members: [Member], passing: Int, faults: [Fault]) {
        self.members = members
        self.passing = passing
        self.faults = faults
    }

    /// Whether no fault is known.
    package var isGood: Bool { faults.isEmpty && !members.contains { $0.answer == .silent } }
}
