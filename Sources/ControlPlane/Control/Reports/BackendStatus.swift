package import Statistics

/// The current state of one backend on each member, which is the body of `GET /v1/pools/{pool}/backends/{backend}`.
package struct BackendStatus: Codable, Sendable, Equatable {
    package struct Member: Codable, Sendable, Equatable {
        package var name: String
        /// Nil if the member does not have the backend, or has finished its requests after a removal.
        package var state: BackendReport.State?
        package var downReason: String?
        package var inFlight: Int
        /// The number of other backends in the pool that count toward `--min-up`.
        package var othersUp: Int

        private enum CodingKeys: String, CodingKey {
            case name, state, downReason = "reason", inFlight = "in_flight", othersUp = "others_up"
        }

        /// Summarizes a backend, or all backends of a configured entry, which is up only if all of them are.
        package init(name: String, backend: String, in pool: PoolReport) {
            let parts: [BackendReport] = pool.backends.filter { $0.isNamed(backend) }
            let worst: BackendReport? = parts.first { $0.state != .up } ?? parts.first
            (self.name, state, downReason) = (name, worst?.state, worst?.stateReason)
            inFlight = parts.reduce(0) { $0 + Int($1.traffic.inFlight) }
            othersUp = pool.upCount(afterDraining: [backend])
        }
    }

    package var hasHealthCheck: Bool
    /// The members that have the pool, starting with the responding node.
    package var members: [Member]
    /// The live members that did not respond.
    package var unresponsiveMembers: [String]

    private enum CodingKeys: String, CodingKey {
        case hasHealthCheck = "health_check", members, unresponsiveMembers = "silent"
    }

    package init(hasHealthCheck: Bool, members: [Member], unresponsiveMembers: [String] = []) {
        (self.hasHealthCheck, self.members, self.unresponsiveMembers) = (hasHealthCheck, members, unresponsiveMembers)
    }
}
