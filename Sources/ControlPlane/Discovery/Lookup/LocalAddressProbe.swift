import Base
import Glibc

/// Asks the kernel whether an IP address belongs to this host, without sending a packet.
enum LocalAddressProbe {
    /// Whether the IP address belongs to this host; also true if the check fails for lack of system resources.
    static func isLocal(_ address: ScopedIPAddress) -> Bool {
        var hints = addrinfo()
        hints.ai_flags = AI_NUMERICHOST
        var list: UnsafeMutablePointer<addrinfo>?
        let text = address.zoneID.isEmpty ? address.address.text : address.text
        guard getaddrinfo(text, nil, &hints, &list) == 0, let info = list?.pointee else { return true }
        defer { freeaddrinfo(list) }
        let descriptor = socket(info.ai_family, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return true }
        defer { close(descriptor) }
        guard bind(descriptor, info.ai_addr, info.ai_addrlen) == 0 else { return errno != EADDRNOTAVAIL }
        // A successful bind is no proof, since `ip_nonlocal_bind` allows any address. Also connect, which fails from a
        // non-local IPv4 address.
        return connect(descriptor, info.ai_addr, info.ai_addrlen) == 0
    }
}
