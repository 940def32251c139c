import ApusConfiguration
import Base

/// The backends made from the addresses of one host.
///
/// Successive answers usually differ in a few addresses only, so the backends of all others are reused.
struct HostExpansion: Sendable {
    /// One backend per address, in address order.
    let backends: [Pool.Backend]
    /// The settings shared by all backends.
    private let template: Pool.Backend
    private let addresses: [ScopedAddress]

    /// Makes a backend from each address.
    ///
    /// - Parameters:
    ///   - template: The settings that all of them share; each is named after its address.
    ///   - addresses: The host's addresses, sorted.
    ///   - port: The port of all backends.
    ///   - before: The previous expansion of this host.
    init(of template: Pool.Backend, at addresses: [ScopedAddress], port: Int, before: HostExpansion?) {
        self.template = template
        self.addresses = addresses
        let before = before?.template == template ? before : nil
        var known = zip(before?.addresses ?? [], before?.backends ?? []).makeIterator()
        var next = known.next()
        backends = addresses.map { address in
            while let (old, _) = next, old < address { next = known.next() }
            if let (old, backend) = next, old == address { return backend }
            let endpoint = Endpoint.ip(address.text, port: port)
            var backend = template
            backend.name = endpoint.text
            backend.resolved = [endpoint]
            return backend
        }
    }
}
