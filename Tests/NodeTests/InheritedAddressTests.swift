import ApusConfiguration
import Base
import ConfigurationReader
import EventLoops
import Systemd
import TestTraits
import Testing

@testable import Node

@Suite("Addresses that systemd holds", .sockets)
struct InheritedAddressTests {
    @Test("a listener uses the systemd socket at its address, unless another listener names that socket")
    func listeners() throws {
        let held = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        let other = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer {
            held.close()
            other.close()
        }
        let address = Endpoint(held.localAddress).text
        let inherited = [
            InheritedSocket(name: "http", descriptor: held.descriptor, kind: .stream),
            InheritedSocket(name: "health", descriptor: other.descriptor, kind: .stream),
        ]
        func sockets(_ listeners: String) throws -> [String?] {
            let yaml = """
                listeners: {\(listeners)}
                pools: {main: {backends: "127.0.0.1:1"}}
                health: {address: "\(Endpoint(other.localAddress).text)"}
                """
            let configuration = try Configuration.load(yaml: yaml, file: "apus.yaml", checkRegex: { _ in nil })
                .assigningInheritedSockets(inherited)
            return configuration.listeners.map(\.systemdSocketName) + [configuration.healthEndpoint?.systemdSocketName]
        }
        let one = "a: {address: \"\(address)\", pool: main}"
        #expect(try sockets(one) == ["http", "health"])
        #expect(try sockets("a: {address: \"127.0.0.1:0\", pool: main}") == [nil, "health"])
        #expect(try sockets("\(one), b: {socket: http, pool: main}") == [nil, "http", "health"])
    }
}
