/// The result of a connectivity check between members, returned by `POST /v1/members/check`.
package struct ConnectivityReport: Sendable, Equatable, Codable {
    /// A member included in the check.
    package struct Member: Sendable, Equatable, Codable {
        package var name: String
        /// The member's advertised gossip address.
        package var address: String
        /// Whether the member is alive.
        ///
        /// If not, it died within the last ten minutes.
        package var isAlive: Bool
        package var response: ResponseStatus

        private enum CodingKeys: String, CodingKey { case name, address, isAlive = "living", response = "answer" }

        package init(name: String, address: String, isAlive: Bool = true, response: ResponseStatus = .responded) {
            self.name = name
            self.address = address
            self.isAlive = isAlive
            self.response = response
        }
    }

    /// Whether a member reported which peers it can reach.
    package enum ResponseStatus: String, Sendable, Equatable, Codable {
        case responded = "told"
        /// The member's release does not support the check.
        case outdated = "older"
        /// The member was unreachable over TCP or timed out.
        case unresponsive = "silent"
    }

    /// A path between two members on which UDP or TCP is blocked or could not be verified.
    package struct FailedPath: Sendable, Equatable, Codable {
        package var from: String
        /// The destination member.
        package var to: String
        /// Whether UDP gets through, or nil if unknown.
        package var udp: Bool?
        /// Whether TCP gets through, or nil if unknown.
        package var tcp: Bool?

        package init(from: String, to: String, udp: Bool?, tcp: Bool?) {
            self.from = from
            self.to = to
            self.udp = udp
            self.tcp = tcp
        }

        /// Encodes every key, using null for unknown values.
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

    /// All checked members including the responding node, sorted by name.
    package var members: [Member]
    /// The number of paths on which both UDP and TCP get through.
    package var passingPathCount: Int
    /// The member-to-member paths on which UDP or TCP is blocked or unverified, as reported by the responding members.
    package var failedPaths: [FailedPath]

    private enum CodingKeys: String, CodingKey { case members, passingPathCount = "passing", failedPaths = "faults" }

    package init(members: [Member], passingPathCount: Int, failedPaths: [FailedPath]) {
        self.members = members
        self.passingPathCount = passingPathCount
        self.failedPaths = failedPaths
    }

    /// Whether no path failed and no member was unresponsive.
    package var isHealthy: Bool { failedPaths.isEmpty && !members.contains { $0.response == .unresponsive } }
}
