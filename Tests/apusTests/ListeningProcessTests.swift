import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite("Finding the process that holds an address", .sockets, DedicatedThreadsTrait.cpuBound)
struct ListeningProcessTests {
    @Test(arguments: [("127.0.0.1", true), ("0.0.0.0", true), ("::", true), ("127.9.9.9", false), ("fd00::9", false)])
    func onlyOverlappingAddressesConflict(host: String, conflicts: Bool) throws {
        let socket = try LoopbackSocket.listening()
        defer { withExtendedLifetime(socket) {} }
        let port = try #require(Int(socket.address.split(separator: ":")[1]))
        let holders = ListeningProcess.all(listeningOn: .ip(host, port: port), isUDP: false)
        #expect(holders.contains { $0.displayDescription.hasSuffix("(process \(getpid()))") } == conflicts)
    }
}
