import ApusConfiguration
import Base
import HTTPWire

/// Derives the SNI name for backends configured with `server_name: ${host}`.
package enum BackendSNI {
    /// Returns the `Host` of an outgoing request head, or nil if it is missing or an IP address.
    package static func fromRequestHead(_ head: UnsafeRawBufferPointer) -> String? {
        HeaderLines.joinedValues(of: "host", in: head).flatMap { self.fromHost(String(decoding: $0, as: UTF8.self)) }
    }

    /// Strips the port and trailing dot from a host; returns nil for an IP address.
    package static func fromHost(_ host: String) -> String? {
        var name = host.lowercased()
        if let colon = name.lastIndex(of: ":") { name.removeSubrange(colon...) }
        if name.hasSuffix(".") { name.removeLast() }
        return NameSyntax.isDomain(name) && ScopedIPAddress(v4: name) == nil ? name : nil
    }
}
