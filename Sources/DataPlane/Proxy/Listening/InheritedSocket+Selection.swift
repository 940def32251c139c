import ApusConfiguration
package import Base
import EventLoops
package import Systemd

/// Matches the sockets inherited from systemd to listeners.
///
/// A listener's `socket` setting is a systemd file descriptor name, and selects all sockets of that name. The node sets
/// it to ``nameAndAddressSelector`` instead to select only those bound to the listener's address.
extension InheritedSocket {
    /// The value of a listener's `socket` that selects only the sockets with this name that are bound to the listener's
    /// address.
    ///
    /// It cannot clash with a file descriptor name, in which systemd allows no colon.
    package var nameAndAddressSelector: String { "\(self.name):address" }

    package func isBound(to address: Endpoint?) -> Bool {
        guard let address else { return false }
        if case .unix(let path) = address { return self.isBound(toPath: path) }
        return ListeningSocket.boundAddress(of: self.descriptor).map { Endpoint($0).isEquivalent(to: address) } ?? false
    }

    package func isSelected(bySocketSetting selector: String?, listenerAddress address: Endpoint?) -> Bool {
        selector == self.name || selector == self.nameAndAddressSelector && self.isBound(to: address)
    }

    /// Whether a listener selects the socket, and has the same socket type.
    func matches(_ listener: Listener) -> Bool {
        self.kind == (listener.udpSessionLimits == nil ? .stream : .datagram)
            && self.isSelected(bySocketSetting: listener.systemdSocketName, listenerAddress: listener.address)
    }
}
