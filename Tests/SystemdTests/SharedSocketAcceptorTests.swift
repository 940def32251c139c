import Dispatch
import Glibc
import Synchronization
import TestTraits
import Testing

@testable import Systemd

/// Serialized, because these tests block their threads.
@Suite("Accepting from a shared socket", .sockets, .serialized)
struct SharedSocketAcceptorTests {
    /// A listening socket of 127.0.0.1, closed at the end.
    private final class Listener {
        let descriptor: CInt
        private var address = sockaddr_in()

        init() {
            self.descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
            self.address.sin_family = sa_family_t(AF_INET)
            self.address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            withUnsafeMutablePointer(to: &self.address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                    _ = bind(self.descriptor, address, length)
                    _ = getsockname(self.descriptor, address, &length)
                }
            }
            _ = listen(self.descriptor, 128)
        }

        deinit { close(self.descriptor) }

        /// A descriptor for another process.
        var share: CInt { dup(self.descriptor) }

        /// Connects a client; the kernel completes that without anybody accepting.
        func connect() -> CInt {
            let client = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
            withUnsafePointer(to: &self.address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                    _ = Glibc.connect(client, address, socklen_t(MemoryLayout<sockaddr_in>.size))
                }
            }
            return client
        }
    }

    /// Counts accepted connections.
    private final class Count: Sendable {
        let taken = Atomic(0)

        var now: Int { self.taken.load(ordering: .acquiring) }

        func take(_ connection: CInt) {
            close(connection)
            self.taken.wrappingAdd(1, ordering: .releasing)
        }
    }

    /// Waits for something that another thread does.
    private func until(sourceLocation: SourceLocation = #_sourceLocation, _ condition: () -> Bool) {
        for _ in 0..<20_000 where !condition() { usleep(1_000) }
        if !condition() { Issue.record("timed out", sourceLocation: sourceLocation) }
    }

    @Test("each connection is accepted by exactly one of two acceptors")
    func twoAcceptors() throws {
        let listener = Listener()
        let counts = [Count(), Count()]
        let acceptors = try counts.map { count in
            try SharedSocketAcceptor.start(listener.share, hooks: .init { count.take($0) })
        }
        let clients = (0..<200).map { _ in listener.connect() }
        until { counts[0].now + counts[1].now >= 200 }
        for acceptor in acceptors { acceptor.stop() }
        #expect(counts[0].now + counts[1].now == 200)
        for client in clients { close(client) }
    }

    @Test("connections that come one after another are shared evenly")
    func evenly() throws {
        let listener = Listener()
        let counts = [Count(), Count(), Count()]
        let acceptors = try counts.map { count in
            try SharedSocketAcceptor.start(listener.share, hooks: .init { count.take($0) })
        }
        for number in 1...300 {
            let client = listener.connect()
            until { counts.reduce(0) { $0 + $1.now } == number }
            close(client)
        }
        for acceptor in acceptors { acceptor.stop() }
        // On a busy machine, an acceptor may rejoin the wait queue too late.
        for count in counts { #expect(abs(count.now - 100) <= 15, "\(counts.map(\.now))") }
    }

    @Test("a standby acceptor accepts only unclaimed connections")
    func part() throws {
        let listener = Listener()
        let (first, second) = (Count(), Count())
        var leaving = SharedSocketAcceptor.Hooks { second.take($0) }
        leaving.shouldAccept = { false }
        let acceptors = [
            try SharedSocketAcceptor.start(listener.share, hooks: .init { first.take($0) }),
            try SharedSocketAcceptor.start(listener.share, hooks: leaving),
        ]
        for number in 1...100 {
            let client = listener.connect()
            until { first.now + second.now == number }
            close(client)
        }
        // Both of its polls may see a connection that is about to be accepted.
        #expect(first.now >= 90)
        acceptors[0].stop()
        let before = second.now
        let left = listener.connect()
        until { second.now == before + 1 }
        #expect(second.now == before + 1)
        acceptors[1].stop()
        close(left)
    }

    @Test("a connection goes to the other acceptor if the woken one has gone on standby")
    func lostPart() throws {
        let listener = Listener()
        let (first, second, capacityChecks) = (Count(), Count(), Count())
        var losing = SharedSocketAcceptor.Hooks { first.take($0) }
        // The acceptor joins the wait queue, but is on standby when it is woken.
        losing.shouldAccept = { capacityChecks.taken.wrappingAdd(1, ordering: .acquiringAndReleasing).oldValue == 0 }
        let acceptor = try SharedSocketAcceptor.start(listener.share, hooks: losing)
        until { capacityChecks.now >= 1 }
        let client = listener.connect()
        until { capacityChecks.now >= 2 }
        let other = try SharedSocketAcceptor.start(listener.share, hooks: .init { second.take($0) })
        until { second.now == 1 }
        #expect(second.now == 1)
        #expect(first.now == 0)
        for acceptor in [acceptor, other] { acceptor.stop() }
        close(client)
    }

    @Test("connections stay queued while there is no capacity")
    func queuedWithoutCapacity() throws {
        let listener = Listener()
        let count = Count()
        let latch = Count()
        var hooks = SharedSocketAcceptor.Hooks { count.take($0) }
        hooks.hasCapacity = { latch.now > 0 }
        let acceptor = try SharedSocketAcceptor.start(listener.share, hooks: hooks)
        let client = listener.connect()
        // Still in the queue: another process could take it.
        var waiting = pollfd(fd: listener.descriptor, events: Int16(POLLIN), revents: 0)
        usleep(20_000)
        #expect(poll(&waiting, 1, 0) == 1)
        #expect(count.now == 0)
        latch.taken.store(1, ordering: .releasing)
        until { count.now == 1 }
        #expect(count.now == 1)
        acceptor.stop()
        close(client)
    }

    @Test("capacity is checked again after a wake-up")
    func capacityRecheckedAfterWakeUp() throws {
        let listener = Listener()
        let (count, capacityChecks, latch) = (Count(), Count(), Count())
        var hooks = SharedSocketAcceptor.Hooks { count.take($0) }
        // There is room when it begins to wait for a connection, and none when one comes.
        hooks.hasCapacity = {
            capacityChecks.taken.wrappingAdd(1, ordering: .acquiringAndReleasing).oldValue == 0 || latch.now > 0
        }
        let acceptor = try SharedSocketAcceptor.start(listener.share, isShared: false, hooks: hooks)
        until { capacityChecks.now >= 1 }
        let client = listener.connect()
        until { capacityChecks.now >= 3 }
        #expect(count.now == 0)
        latch.taken.store(1, ordering: .releasing)
        until { count.now == 1 }
        #expect(count.now == 1)
        acceptor.stop()
        close(client)
    }

    @Test("an acceptor stops even if another process made its socket blocking")
    func blocking() throws {
        let listener = Listener()
        let (count, ended) = (Count(), Count())
        let acceptor = try SharedSocketAcceptor.start(listener.share, hooks: .init { count.take($0) })
        // The flag belongs to all who share the socket; systemd clears it for each service that does not say NonBlocking=yes.
        let flags = fcntl(listener.descriptor, F_GETFL)
        #expect(fcntl(listener.descriptor, F_SETFL, flags & ~O_NONBLOCK) == 0)
        let client = listener.connect()
        until { count.now == 1 }
        // Not a task: the threads that run those may all be held by tests that wait like this one.
        DispatchQueue.global().async {
            acceptor.stop()
            ended.taken.store(1, ordering: .releasing)
        }
        until { ended.now == 1 }
        #expect(ended.now == 1)
        // Unblock the acceptor if it failed to stop.
        if ended.now == 0 { close(listener.connect()) }
        close(client)
    }

    @Test("a stopped acceptor accepts nothing, and the socket still listens")
    func stop() throws {
        let listener = Listener()
        let count = Count()
        let acceptor = try SharedSocketAcceptor.start(listener.share, hooks: .init { count.take($0) })
        acceptor.stop()
        acceptor.stop()
        let client = listener.connect()
        let accepted = accept(listener.descriptor, nil, nil)
        #expect(accepted >= 0)
        #expect(count.now == 0)
        for descriptor in [client, accepted] { close(descriptor) }
    }

    @Test("a descriptor that is not a listening socket is reported as broken")
    func broken() throws {
        let reported = ReportedError()
        var hooks = SharedSocketAcceptor.Hooks { close($0) }
        hooks.onSocketFailure = { reported.code.store($0, ordering: .releasing) }
        var ends: [CInt] = [-1, -1]
        try #require(pipe(&ends) == 0)
        let acceptor = try SharedSocketAcceptor.start(ends[0], hooks: hooks)
        // Closing the peer wakes the acceptor.
        close(ends[1])
        until { reported.code.load(ordering: .acquiring) != 0 }
        #expect(reported.code.load(ordering: .acquiring) != 0)
        acceptor.stop()
    }

    private final class ReportedError: Sendable {
        let code = Atomic<CInt>(0)
    }

    @Test("an invalid descriptor is rejected")
    func noDescriptor() {
        #expect(throws: SystemCallFailure(call: "fcntl", errno: EBADF)) {
            try SharedSocketAcceptor.start(-1, hooks: .init { close($0) })
        }
    }
}
