import Base
import Glibc
import TestTraits
import Testing

@testable import Discovery

/// The system's resolver may hang.
@Suite(.sockets) struct SystemResolverTests {
    /// Holds threads until it is opened.
    private final class Gate: Sendable {
        private let ends: (CInt, CInt)

        init() throws {
            var ends: [CInt] = [-1, -1]
            guard pipe(&ends) == 0 else { throw TestFailure("pipe: \(errno)") }
            self.ends = (ends[0], ends[1])
        }

        func pass() {
            var byte: UInt8 = 0
            _ = read(ends.0, &byte, 1)
        }

        func open() { close(ends.1) }
    }

    @Test func hungLookupDoesNotBlockOthers() async throws {
        let latch = try Gate()
        let calls = ResolverFixture.Log()
        let lookup = SystemResolver { name in
            calls.add(name)
            if name == "slow" { latch.pass() }
            return addresses("10.0.0.1")
        }
        async let slow = lookup.addresses(of: "slow", timeout: .seconds(60))
        while calls.all.isEmpty { await Task.yield() }
        #expect(await lookup.addresses(of: "quick", timeout: .seconds(30)) == addresses("10.0.0.1"))
        latch.open()
        #expect(await slow == addresses("10.0.0.1"))
    }

    @Test func lateResultServesNextLookup() async throws {
        let latch = try Gate()
        let lookup = SystemResolver { _ in
            latch.pass()
            return addresses("10.0.0.1")
        }
        #expect(await lookup.addresses(of: "slow", timeout: .milliseconds(1)) == [])
        latch.open()
        #expect(await lookup.addresses(of: "slow", timeout: .seconds(60)) == addresses("10.0.0.1"))
    }

    @Test func slowLookupReturnsLastResult() async throws {
        let (first, second) = (try Gate(), try Gate())
        defer { second.open() }
        let calls = ResolverFixture.Log()
        let lookup = SystemResolver { name in
            calls.add(name)
            (calls.all.count == 1 ? first : second).pass()
            return addresses("10.0.0.1")
        }
        async let found = lookup.addresses(of: "slow", timeout: .seconds(60))
        first.open()
        #expect(await found == addresses("10.0.0.1"))
        #expect(await lookup.addresses(of: "slow", timeout: .milliseconds(1)) == addresses("10.0.0.1"))
    }

    @Test func resolvesLocalhost() async {
        let found = await SystemResolver().addresses(of: "localhost", timeout: .seconds(60))
        #expect(found.contains { $0.text == "127.0.0.1" || $0.text == "::1" })
    }
}
