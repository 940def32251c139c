import TestTraits
import Testing

@testable import Backends

@Suite("Accept roles on shared sockets", .sockets)
struct SharedSocketAcceptStateTests {
    private static let second: UInt64 = 1_000_000_000
    private static let millisecond: UInt64 = 1_000_000
    private static let rest = 100 * millisecond

    private let accepting = SharedSocketAcceptState(reportLifetime: .milliseconds(500))

    @Test("a recently published role applies")
    func fresh() {
        self.accepting.publishAcceptRole(.alone, at: 1)
        self.accepting.publishAcceptRole(.accepting, at: Self.second)
        #expect(self.accepting.shouldAccept(at: Self.second))
        #expect(self.accepting.shouldAccept(at: Self.second + 500 * Self.millisecond))
        self.accepting.publishAcceptRole(.standby, at: Self.second + 1)
        #expect(!self.accepting.shouldAccept(at: Self.second + 1))
    }

    @Test("a node with an expired role leaves connections to its siblings")
    func stale() {
        self.accepting.publishAcceptRole(.accepting, at: Self.second)
        #expect(!self.accepting.shouldAccept(at: Self.second + 500 * Self.millisecond + 1))
    }

    @Test("a resumed process stands by briefly regardless of its new role")
    func goingOn() {
        self.accepting.publishAcceptRole(.accepting, at: Self.second)
        let back = 11 * Self.second
        self.accepting.publishAcceptRole(.alone, at: back)
        self.accepting.publishAcceptRole(.accepting, at: back + 1)
        #expect(!self.accepting.shouldAccept(at: back + 1))
        #expect(!self.accepting.shouldAccept(at: back + Self.rest - 1))
        #expect(self.accepting.shouldAccept(at: back + Self.rest))
    }

    @Test("the role of a node without siblings never expires")
    func alone() {
        #expect(self.accepting.shouldAccept(at: 100 * Self.second))
        self.accepting.publishAcceptRole(.alone, at: Self.second)
        #expect(self.accepting.shouldAccept(at: 100 * Self.second))
        self.accepting.publishAcceptRole(.accepting, at: 100 * Self.second)
        #expect(self.accepting.shouldAccept(at: 100 * Self.second))
    }
}
