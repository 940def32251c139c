import ApusConfiguration
import Base
import Logging
import TestTraits
import Testing

@testable import Cluster
@testable import Harness
@testable import Node

@Suite(.sockets) struct GossipAddressSelectorTests {
    private static let interfaces: [String: UInt32] = ["eth0": 1, "eth1": 2, "wg0": 3, "eth2": 4]

    private func selector(_ keys: String) throws -> GossipAddressSelector? {
        try section(keys).flatMap { GossipAddressSelector($0) }
    }

    private func section(_ keys: String) throws -> Configuration.Cluster? {
        let listener = "listeners: {web: {address: '127.0.0.1:0', routes: [{respond: {status: 200}}]}}"
        return try configuration("\(listener)\ncluster: {insecure: true, \(keys)}").cluster
    }

    /// Returns the endpoint or the failure on a host whose `eth1` also has a virtual IP.
    private func outcome(_ keys: String, instance: Int = 1) throws -> String {
        let assigned: [(String, UInt32)] = [
            ("192.0.2.1", 1), ("198.51.100.1", 1), ("10.7.0.100", 2), ("10.7.0.1", 2), ("fd00::1", 2), ("10.9.0.1", 3),
            ("fd01::1", 4),
        ]
        let addresses = try assigned.map { text, index in
            AssignedAddress(
                address: try #require(IPAddress(text)),
                interfaceIndex: index,
                isAuxiliary: text == "10.7.0.100" || text == "10.9.0.1",
                isTentative: text == "fd01::1"
            )
        }
        let cluster = try #require(try section(keys)).forInstance(instance)
        let selector = try #require(GossipAddressSelector(cluster))
        do {
            let index = cluster.interface.map { Self.interfaces[$0] ?? 0 }
            return try selector.endpoint(among: addresses, interfaceIndex: index).text
        } catch {
            return "\(error)"
        }
    }

    @Test(arguments: [
        ("interface: eth1", "10.7.0.1:7946"), ("network: 10.7.0.0/24", "10.7.0.1:7946"),
        ("interface: wg0", "10.9.0.1:7946"), ("interface: eth1, address: '[::]:7000'", "[fd00::1]:7000"),
        ("network: 'fd00::/64'", "[fd00::1]:7946"), ("interface: eth0, network: 192.0.2.0/24", "192.0.2.1:7946"),
    ])
    func one_address_is_selected(keys: String, endpoint: String) throws { #expect(try outcome(keys) == endpoint) }

    @Test(arguments: [
        ("interface: eth9", "cluster.interface: this host has no interface eth9;"),
        ("interface: eth0", "cluster.interface: several addresses match (192.0.2.1, 198.51.100.1);"),
        ("network: 10.0.0.0/24", "cluster.network: this host has no address in this network, only 192.0.2.1,"),
        ("interface: eth0, network: 10.7.0.0/24", "cluster.network: eth0 has no address in this network,"),
        ("interface: eth2", "cluster.interface: eth2 has no IPv4 address, only fd01::1;"),
        ("network: 'fd01::/64'", "cluster.network: fd01::1 is still tentative;"),
    ])
    func anything_else_is_an_error(keys: String, message: String) throws {
        #expect(try outcome(keys).prefix(message.count) == message)
    }

    @Test func instances_keep_their_ports() throws {
        #expect(try outcome("interface: eth1", instance: 3) == "10.7.0.1:7948")
    }

    @Test func the_kernel_lists_the_addresses() throws {
        #expect(try selector("interface: lo, network: 127.0.0.1")?.endpoint() == .ip("127.0.0.1", port: 7946))
        #expect(try selector("name: plain") == nil)
    }

    @Test func the_wait_for_a_missing_address_ends_with_the_join_timeout() async throws {
        let selector = try #require(try selector("interface: absent0, join_timeout: 300ms"))
        await selector.waitForAddress(logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        #expect(selector.problem?.hasPrefix("this host has no interface absent0") == true)
    }
}
