import Base
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

/// The backends to which an override applies while a hostname gains and loses addresses.
@Suite(.sockets) struct OverrideNameTests {
    private func backend(_ name: String, at addresses: String..., entry: String? = nil) -> Pool.Backend {
        var backend = Pool.Backend(name: name, address: .host("app", port: 80), weight: 1, maxConnections: nil)
        backend.resolvedAddresses = addresses.map { .ip($0, port: 80) }
        backend.parentEntryName = entry
        return backend
    }

    @Test func a_sole_address_comes_before_its_hostname() {
        #expect(backend("app:80", at: "10.0.0.1").overrideNames == ["10.0.0.1:80", "app:80"])
        #expect(backend("app:80", at: "::1", "10.0.0.1").overrideNames == ["[::1]:80", "10.0.0.1:80", "app:80"])
    }

    @Test func an_srv_target_keeps_its_name_when_it_gains_addresses() {
        let names = backend("10.0.0.1:80", at: "10.0.0.1", entry: "_web._tcp.site").overrideNames
        #expect(names == ["10.0.0.1:80", "app:80", "_web._tcp.site"])
    }

    @Test func one_of_several_failover_addresses_is_not_the_backend() {
        var backend = backend("app:80", at: "10.0.0.1", "10.0.0.2")
        backend.addressSelection = .one
        #expect(backend.overrideNames == ["app:80"])
    }
}
