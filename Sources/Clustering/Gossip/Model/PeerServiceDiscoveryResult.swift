/// A member's service discovery result, from DNS or a URL.
package struct PeerServiceDiscoveryResult: Sendable, Equatable {
    package struct Query: Sendable, Hashable {
        /// The type of the records that are wanted.
        package enum Kind: UInt8, Sendable, Hashable, CaseIterable {
            case addresses = 0
            /// The hosts and ports of a service, from SRV records (RFC 2782).
            case services = 1
            /// A backend list fetched from a URL; members that do not support this lookup type omit it from their
            /// response.
            case backends = 2
        }

        package var kind: Kind
        /// The name to look up, at most 255 bytes.
        package var name: String

        package init(_ kind: Kind, of name: String) {
            self.kind = kind
            self.name = name
        }
    }

    /// One SRV record of a service.
    package struct SRVEntry: Sendable, Equatable {
        package var target: String
        package var port: UInt16
        /// The record's priority; the lowest comes first.
        package var priority: UInt16
        /// The share of work among records of the same priority.
        package var weight: UInt16
        /// The host's addresses, each 4 or 16 bytes in network order; empty when they have to be looked up separately.
        package var addresses: [[UInt8]]

        package init(target: String, port: UInt16, priority: UInt16, weight: UInt16, addresses: [[UInt8]] = []) {
            self.target = target
            self.port = port
            self.priority = priority
            self.weight = weight
            self.addresses = addresses
        }
    }

    /// The time since the member obtained this lookup result.
    package var age: Duration
    /// The addresses of a host, each 4 or 16 bytes in network order.
    package var addresses: [[UInt8]]
    /// The service's hosts and ports.
    package var services: [SRVEntry]
    /// The raw backend list fetched from a URL.
    package var backendListBody: [UInt8]
    /// The member that sent the result, which the receiver fills in.
    package var memberName: String?

    package init(age: Duration, addresses: [[UInt8]] = [], services: [SRVEntry] = [], backendListBody: [UInt8] = []) {
        self.age = age
        self.addresses = addresses
        self.services = services
        self.backendListBody = backendListBody
    }
}
