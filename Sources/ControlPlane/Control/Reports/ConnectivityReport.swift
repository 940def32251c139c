/// The result of a connectivity check between members, returned by `POST /v1/members/check`.
package struct ConnectivityReport: Sendable, Equatable, Codable {
    /// A cluster member included in the connectivity check.
    package struct Member: Sendable, Equatable, Codable {
        package var name: String
        /// The member's advertised gossip address.
        package var address: String
        /// Whether the member is alive.
        ///
        /// Dead members are listed only if they died within the last ten minutes.
        package var isAlive: Bool
        package var responseStatus: ResponseStatus

        private enum CodingKeys: String, CodingKey { case name, address, isAlive = "living", responseStatus = "answer" }

        package init(name: String, address: String, isAlive: Bool = true, responseStatus: ResponseStatus = .responded) {
            self.name = name
            self.address = address
            self.isAlive = isAlive
            self.responseStatus = responseStatus
        }
    }

    /// Whether a member reported which peers it can reach.
    package enum ResponseStatus: String, Sendable, Equatable, Codable {
        case responded = "told"
        /// The member was unreachable over TCP or timed out.
        case unresponsive = "silent"
    }

    /// A path between two members on which UDP or TCP is blocked or could not be verified.
    package struct FailedNetworkPath: Sendable, Equatable, Codable {
        package var from: String
        /// The destination member.
        package var to: String
        /// Whether UDP gets through from the source member to the destination member, or nil if unknown.
        package var isUDPReachable: Bool?
        /// Whether TCP gets through from the source member to the destination member, or nil if unknown.
        package var isTCPReachable: Bool?

        package init(from: String, to: String, isUDPReachable: Bool?, isTCPReachable: Bool?) {
            self.from = from
            self.to = to
            self.isUDPReachable = isUDPReachable
            self.isTCPReachable = isTCPReachable
        }

        /// Encodes every key, using null for unknown values.
        package func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(from, forKey: .from)
            try container.encode(to, forKey: .to)
            try container.encode(isUDPReachable, forKey: .isUDPReachable)
            try container.encode(isTCPReachable, forKey: .isTCPReachable)
        }

        private enum CodingKeys: String, CodingKey {
            case from, to, isUDPReachable = "udp", isTCPReachable = "tcp"
        }
    }

    /// All checked members including the responding node, sorted by name.
    package var members: [Member]
    /// The number of member-to-member network paths on which both UDP and TCP get through.
    package var passingPathCount: Int
    /// The member-to-member paths on which UDP or TCP is blocked or unverified, as reported by the responding members.
    package var failedPaths: [FailedNetworkPath]

    private enum CodingKeys: String, CodingKey { case members, passingPathCount = "passing", failedPaths = "faults" }

    package init(members: [Member], passingPathCount: Int, failedPaths: [FailedNetworkPath]) {
        self.members = members
        self.passingPathCount = passingPathCount
        self.failedPaths = failedPaths
    }

    /// Whether no path failed and no member was unresponsive.
    package var isHealthy: Bool { failedPaths.isEmpty && !members.contains { $0.responseStatus == .unresponsive } }
}
