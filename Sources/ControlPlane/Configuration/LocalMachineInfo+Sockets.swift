import Base

extension LocalMachineInfo {
    /// Returns the name of the systemd socket unit whose listening addresses include this one; nil if there is none.
    package func systemdSocketName(at address: Endpoint?) -> String? {
        guard let address else { return nil }
        return self.systemdAddressesBySocketName.filter { $0.value.contains { $0.isEquivalent(to: address) } }.keys
            .min()
    }
}

extension Endpoint {
    /// Whether both are the same address, or wildcard addresses with the same port.
    package func isEquivalent(to other: Endpoint) -> Bool {
        guard case .ip(let host, let port) = self, case .ip(let otherHost, port: port) = other, port > 0,
            let one = ScopedIPAddress(host), let another = ScopedIPAddress(otherHost)
        else { return self == other }
        return one == another || one.address.isWildcard && another.address.isWildcard
    }
}
