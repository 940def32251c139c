package import ApusConfiguration
import Base
import HTTPWire

extension AddressSet {
    /// Creates a set from configured address ranges.
    package init(_ ranges: [AddressRange]) {
        self.init()
        for range in ranges {
            switch range {
            case .unix: self.includesUnixSockets = true
            case .network(let bytes, let prefix):
                guard let address = bytes.withUnsafeBytes({ IPAddress(bytes: $0) }) else { continue }
                // Treat an IPv4-mapped IPv6 network as IPv4.
                let bits = bytes.count == 16 && address.isIPv4 ? max(0, prefix - 96) : prefix
                self.networks.append(IPNetwork(address, prefixLength: bits))
            }
        }
    }
}
