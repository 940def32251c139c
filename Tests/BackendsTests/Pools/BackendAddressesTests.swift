import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite(.sockets) struct BackendAddressesTests {
    private let ports = [1, 2, 3]

    private func address(_ port: Int) throws -> SocketAddress { try SocketAddress(ipAddress: "127.0.0.1", port: port) }

    private func backend(_ ports: [Int]) throws -> SharedBackendState {
        var backend = Sample.backend("a", .host("a.test", port: 80))
        backend.resolvedAddresses = ports.map { .ip("127.0.0.1", port: $0) }
        return SharedBackendState(backend)
    }

    // MARK: The order

    @Test func a_failed_address_stays_last_after_a_new_lookup() throws {
        let all = try self.ports.map(self.address)
        var addresses = BackendAddresses(all)
        addresses.recordFailure(all[0])
        #expect(addresses.addressesByPreference == [all[1], all[2], all[0]])
        addresses.recordFailure(all[1])
        #expect(addresses.addressesByPreference == [all[2], all[0], all[1]])
        // Several connections to one address fail together.
        addresses.recordFailure(all[1])
        #expect(addresses.addressesByPreference == [all[2], all[0], all[1]])
        #expect(addresses.replaceAddresses(with: all) == false)
        #expect(addresses.addressesByPreference == [all[2], all[0], all[1]])
    }

    @Test func the_least_recently_failed_address_comes_first() throws {
        let all = try self.ports.map(self.address)
        var addresses = BackendAddresses(all)
        for address in all.reversed() { addresses.recordFailure(address) }
        #expect(addresses.addressesByPreference == all.reversed())
    }

    @Test func resolver_order_is_kept_without_failures() throws {
        let all = try self.ports.map(self.address)
        var addresses = BackendAddresses(all + all)
        #expect(addresses.addressesByPreference == all)
        _ = addresses.replaceAddresses(with: all.reversed())
        #expect(addresses.addressesByPreference == all.reversed())
    }

    @Test func a_host_may_lose_its_last_address() throws {
        var addresses = BackendAddresses([try self.address(1)])
        addresses.markUsed(try self.address(1))
        #expect(addresses.replaceAddresses(with: []) == true)
        #expect(addresses.addressesByPreference == [])
    }

    @Test func only_removing_a_used_address_is_reported() throws {
        let all = try self.ports.map(self.address)
        var addresses = BackendAddresses(all)
        addresses.markUsed(all[0])
        #expect(addresses.replaceAddresses(with: [all[0], all[2]]) == false)
        #expect(addresses.replaceAddresses(with: [all[2]]) == true)
        #expect(addresses.replaceAddresses(with: all) == false)
    }

    // MARK: Failover

    /// Fails each attempt with the next errno, and returns the ports tried and the outcome.
    private func round(_ backend: SharedBackendState, _ codes: [CInt], port: Int? = nil) -> String {
        var round = BackendAddressFailover(backend, target: port.map(HealthCheck.Target.port), timeout: 1_000, now: 0)
        var ports = ""
        for code in codes {
            guard let present = round else { break }
            ports += "\(present.address.port ?? 0) "
            switch present.recordFailure(IOError(errnoCode: code, reason: "connect"), now: 0) {
            case .next(let next): round = next
            case .exhausted(let reason): return "\(ports)error \((reason as? IOError)?.errnoCode ?? -1)"
            }
        }
        return "\(ports)goes on"
    }

    @Test(
        "the next address is tried after any connect error",
        arguments: [ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, ETIMEDOUT, EADDRNOTAVAIL, EAFNOSUPPORT, ECONNRESET]
    )
    func failures(code: CInt) throws {
        #expect(self.round(try self.backend([1, 2]), [code]) == "1 goes on")
    }

    @Test func the_first_meaningful_error_is_reported() throws {
        let codes = [EADDRNOTAVAIL, ECONNREFUSED, EHOSTUNREACH]
        #expect(self.round(try self.backend(self.ports), codes) == "1 2 3 error \(ECONNREFUSED)")
        let reversed = [ECONNREFUSED, EADDRNOTAVAIL]
        #expect(self.round(try self.backend([1, 2]), reversed) == "1 2 error \(ECONNREFUSED)")
        let none = [EADDRNOTAVAIL, EADDRNOTAVAIL]
        #expect(self.round(try self.backend([1, 2]), none) == "1 2 error \(EADDRNOTAVAIL)")
    }

    @Test func descriptor_exhaustion_skips_the_other_addresses() throws {
        let backend = try self.backend([1, 2])
        #expect(self.round(backend, [EMFILE]) == "1 error \(EMFILE)")
        #expect(backend.addresses.first?.port == 1)
    }

    @Test func one_connection_tries_a_few_and_the_next_one_the_others() throws {
        let backend = try self.backend(Array(1...9))
        let rejections = Array(repeating: ECONNREFUSED, count: 9)
        #expect(self.round(backend, rejections) == "1 2 3 4 error \(ECONNREFUSED)")
        #expect(self.round(backend, rejections) == "5 6 7 8 error \(ECONNREFUSED)")
        #expect(self.round(backend, rejections) == "9 1 2 3 error \(ECONNREFUSED)")
    }

    @Test func a_failure_on_another_port_keeps_the_order() throws {
        let backend = try self.backend([1, 2])
        #expect(self.round(backend, [ECONNREFUSED], port: 7) == "7 goes on")
        #expect(backend.addresses.first?.port == 1)
    }

    @Test func addresses_share_the_connect_timeout() throws {
        let backend = try self.backend(self.ports)
        let first = try #require(BackendAddressFailover(backend, timeout: 900, now: 100))
        #expect(first.timeout == 300 && first.deadline == 1_000)
        let second = try #require(self.next(first, now: 400))
        #expect(second.timeout == 300)
        let third = try #require(self.next(second, now: 410))
        #expect(third.timeout == 590)
        let late = try #require(BackendAddressFailover(backend, timeout: 900, now: 100))
        #expect(self.next(late, now: 1_000)?.address == nil)
    }

    /// Fails the current address at `now` and returns the next attempt.
    private func next(_ round: BackendAddressFailover, now: UInt64) -> BackendAddressFailover? {
        if case .next(let next) = round.recordFailure(ChannelError.eof, now: now) { next } else { nil }
    }
}
