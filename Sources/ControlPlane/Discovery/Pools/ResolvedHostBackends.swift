import ApusConfiguration
import Base

/// The backends created from one hostname, one per resolved IP address.
///
/// Successive DNS responses usually differ in only a few addresses, so the backends for unchanged addresses are reused.
struct ResolvedHostBackends: Sendable {
    /// One backend per address, in address order.
    let backends: [Pool.Backend]
    /// The settings shared by all backends that are created from this hostname.
    private let backendTemplate: Pool.Backend
    private let addresses: [ScopedIPAddress]

    /// Creates one backend for each IP address of a hostname.
    ///
    /// - Parameters:
    ///   - template: The settings that the backends share; each is named after its address.
    ///   - addresses: The host's addresses, sorted.
    ///   - port: The port of all backends.
    ///   - before: The backends from the hostname's previous lookup, for reuse.
    init(of template: Pool.Backend, at addresses: [ScopedIPAddress], port: Int, before: ResolvedHostBackends?) {
        self.backendTemplate = template
        self.addresses = addresses
        let before = before?.backendTemplate == template ? before : nil
        var known = zip(before?.addresses ?? [], before?.backends ?? []).makeIterator()
        var next = known.next()
        backends = addresses.map { address in
            while let (old, _) = next, old < address { next = known.next() }
            if let (old, backend) = next, old == address { return backend }
            let endpoint = Endpoint.ip(address.text, port: port)
            var backend = template
            backend.name = endpoint.text
            backend.resolvedAddresses = [endpoint]
            return backend
        }
    }
}
