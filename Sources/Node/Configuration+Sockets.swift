import ApusConfiguration
import EventLoops
import Systemd

extension Configuration {
    /// Returns a copy in which listeners without a socket name use the systemd socket bound to their address.
    ///
    /// The node could not bind those addresses itself, because they are in use.
    func assigningSockets(_ inherited: [InheritedSocket]) -> Self {
        var endpoints: [String: [Endpoint]] = [:]
        for socket in inherited where socket.kind == .stream {
            guard let address = ListeningSocket.boundAddress(of: socket.descriptor) else { continue }
            endpoints[socket.name, default: []].append(Endpoint(address))
        }
        let named = self.listeners.map(\.socket) + [self.health?.socket]
        for name in named.compactMap({ $0 }) { endpoints[name] = nil }
        let host = HostInfo(sockets: endpoints)
        var configuration = self
        for index in self.listeners.indices
        where self.listeners[index].socket == nil && self.listeners[index].sessions == nil {
            configuration.listeners[index].socket = host.systemdSocketName(at: self.listeners[index].address)
        }
        if let health, health.socket == nil {
            configuration.health?.socket = host.systemdSocketName(at: health.address)
        }
        return configuration
    }
}
