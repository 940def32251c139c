package import ApusConfiguration
package import Base
import HTTPWire

/// A route's condition on the client's address.
package struct ClientAddressCondition: Sendable {
    private let addresses: AddressSet
    private let isNegated: Bool

    package init(_ client: Route.Client) {
        self.addresses = AddressSet(client.ranges)
        self.isNegated = client.isNegated
    }

    /// Whether a client address matches; nil means a Unix socket peer.
    package func matches(_ address: IPAddress?) -> Bool { self.addresses.contains(address) != self.isNegated }
}
