package import ApusConfiguration
import Base
import Cluster
import Glibc
package import Logging

/// Finds the address of this host that `cluster.interface` and `cluster.network` name.
package struct GossipAddressSelector: Sendable {
    struct Failure: Error, CustomStringConvertible {
        var key: String
        var reason: String
        /// Whether the address may still appear, as on a host that is booting.
        var isTemporary: Bool = true

        var description: String { "cluster.\(self.key): \(self.reason)" }
    }

    private static let retryInterval: Duration = .milliseconds(200)

    private let interface: String?
    private let network: AddressRange?
    private let isIPv4: Bool
    private let port: Int
    private let timeout: Duration

    /// Creates a selector; nil if the section names neither an interface nor a network.
    package init?(_ section: Configuration.Cluster) {
        guard section.interface != nil || section.network != nil, case .ip(let wildcard, let port) = section.address
        else { return nil }
        (self.interface, self.network) = (section.interface, section.network)
        self.isIPv4 = section.network?.span?.isIPv4 ?? !wildcard.contains(":")
        (self.port, self.timeout) = (port, section.joinTimeout)
    }

    /// The reason why no address can be selected now, if any.
    package var problem: String? { self.failure?.reason }

    /// Waits up to `cluster.join_timeout` for an address that is missing.
    package func waitForAddress(logger: Logger) async {
        guard let first = self.failure, first.isTemporary else { return }
        logger.notice("waiting for the gossip address", metadata: ["reason": "\(first)"])

        let deadline: ContinuousClock.Instant = .now + self.timeout
        while self.failure?.isTemporary == true, ContinuousClock.now < deadline {
            guard await Ticker.wait(every: Self.retryInterval) else { return }
        }
    }

    /// Returns the address and port to bind.
    func endpoint() throws(Failure) -> Endpoint {
        guard let addresses = AssignedAddress.all() else {
            throw Failure(key: self.key, reason: "cannot list this host's addresses; allow AF_NETLINK sockets")
        }
        return try self.endpoint(among: addresses, interfaceIndex: self.interface.map { if_nametoindex($0) })
    }

    /// Selects from `addresses`; `interfaceIndex` is nil if no interface is named, and 0 if it does not exist.
    func endpoint(among addresses: [AssignedAddress], interfaceIndex: UInt32?) throws(Failure) -> Endpoint {
        if let interface = self.interface, interfaceIndex == 0 {
            throw Failure(key: self.key, reason: "this host has no interface \(interface); see ip address")
        }
        let available: [AssignedAddress] = addresses.filter {
            interfaceIndex == nil || $0.interfaceIndex == interfaceIndex
        }
        let matches: [AssignedAddress] = available.filter { self.accepts($0.address) }

        // Holding a virtual IP must not change a node's address, or keep the node from starting.
        let candidates: [AssignedAddress] =
            matches.allSatisfy(\.isAuxiliary) ? matches : matches.filter { !$0.isAuxiliary }
        guard let selected = candidates.first else { throw self.missingAddressFailure(available: available) }
        guard candidates.allSatisfy({ $0.address == selected.address }) else {
            let reason: String =
                "several addresses match (\(Self.list(candidates))); set cluster.network to a network with only one of them"
            throw Failure(key: self.key, reason: reason, isTemporary: false)
        }
        guard !selected.isTentative else {
            throw Failure(key: self.key, reason: "\(selected.address.text) is still tentative; see ip address")
        }
        return .ip(selected.address.text, port: self.port)
    }

    private var key: String { self.network == nil ? "interface" : "network" }

    private var failure: Failure? {
        do {
            _ = try self.endpoint()
            return nil
        } catch {
            return error
        }
    }

    private func accepts(_ address: IPAddress) -> Bool {
        let number: UInt128 = address.isIPv4 ? UInt128(address.v4) : UInt128(address.high) << 64 | UInt128(address.low)
        return address.isIPv4 == self.isIPv4 && self.network?.span?.addresses.contains(number) != false
    }

    private func missingAddressFailure(available: [AssignedAddress]) -> Failure {
        let wanted: String = self.network != nil ? "address in this network" : "IPv\(self.isIPv4 ? 4 : 6) address"
        let others: [AssignedAddress] = available.filter { !$0.address.isLoopback }
        let remedy: String =
            others.isEmpty
            ? "; see ip address" : ", only \(Self.list(others)); set cluster.network to a network with one of them"
        return Failure(key: self.key, reason: "\(self.interface ?? "this host") has no \(wanted)\(remedy)")
    }

    private static func list(_ addresses: [AssignedAddress]) -> String {
        addresses.prefix(8).map(\.address.text).joined(separator: ", ") + (addresses.count > 8 ? ", ..." : "")
    }
}
