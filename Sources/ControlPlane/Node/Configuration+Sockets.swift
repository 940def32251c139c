import ApusConfiguration
import Base
import EventLoops
import Proxy
import Systemd

extension Configuration {
    /// Returns a copy in which listeners without a socket name use the systemd socket bound to their address.
    ///
    /// The node could not bind those addresses itself, because they are in use.
    func assigningInheritedSockets(_ inherited: [InheritedSocket]) -> Self {
        var configuration = self
        for (index, listener) in self.listeners.enumerated() where listener.systemdSocketName == nil {
            let kind: InheritedSocket.Kind = listener.udpSessionLimits == nil ? .stream : .datagram
            configuration.listeners[index].systemdSocketName = self.inheritedSocketSelector(
                for: listener.address,
                kind: kind,
                among: inherited
            )
        }
        if let healthEndpoint, healthEndpoint.systemdSocketName == nil {
            configuration.healthEndpoint?.systemdSocketName = self.inheritedSocketSelector(
                for: healthEndpoint.address,
                kind: .stream,
                among: inherited
            )
        }
        return configuration
    }

    /// Whether a listener or the health endpoint uses an inherited socket.
    func uses(_ socket: InheritedSocket) -> Bool {
        socket.isSelected(
            bySocketSetting: self.healthEndpoint?.systemdSocketName,
            listenerAddress: self.healthEndpoint?.address
        )
            || self.listeners.contains {
                socket.isSelected(bySocketSetting: $0.systemdSocketName, listenerAddress: $0.address)
            }
    }

    /// Returns the `socket` setting that selects the systemd sockets bound to an address.
    ///
    /// Returns nil if there are none, or if a listener or the health endpoint already uses them by name.
    private func inheritedSocketSelector(
        for address: Endpoint?,
        kind: InheritedSocket.Kind,
        among inherited: [InheritedSocket]
    )
        -> String?
    {
        var users = self.listeners.filter { ($0.udpSessionLimits == nil) == (kind == .stream) }
            .map { (socket: $0.systemdSocketName, address: $0.address) }
        if let healthEndpoint, kind == .stream {
            users.append((healthEndpoint.systemdSocketName, healthEndpoint.address))
        }
        let free = inherited.filter { socket in socket.kind == kind && !users.contains { $0.socket == socket.name } }
        guard let found = free.filter({ $0.isBound(to: address) }).min(by: { $0.name < $1.name }) else { return nil }
        // The listener also serves the Unix sockets of the same systemd socket unit, unless another listener is
        // configured with their paths.
        let isUnitShared = free.contains { other in
            guard other.name == found.name, !other.isBound(to: address) else { return false }
            return ListeningSocket.boundAddress(of: other.descriptor) != nil
                || users.contains { other.isBound(to: $0.address) }
        }
        return isUnitShared ? found.nameAndAddressSelector : found.name
    }
}
