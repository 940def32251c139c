import Glibc
package import Testing

/// Schedules tests that use sockets and real timeouts, so that they also pass when all tests run in one process.
///
/// They start once the CPU-bound tests have left the cooperative pool, and only a few run at a time: a cluster member
/// counts as failed after half a second of silence, and a backend fails its health check after one second.
package struct SocketsTrait: SuiteTrait, TestTrait, TestScoping {
    fileprivate let width: Int

    package var isRecursive: Bool { true }

    /// Scopes whole test functions, because waiting within a test case would count toward its time limit.
    package func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        !test.isSuite && testCase == nil ? self : nil
    }

    package func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @Sendable () async throws -> Void
    ) async throws {
        await Scheduler.idle.value
        await Scheduler.shared.enter(width: self.width)
        defer { Task { await Scheduler.shared.leave() } }
        try await function()
    }
}

extension Trait where Self == SocketsTrait {
    package static var sockets: Self { SocketsTrait(width: 32) }
    /// The trait for tests of gossip between members, which run apart from other tests with sockets.
    package static var gossip: Self { SocketsTrait(width: 8) }
}

private actor Scheduler {
    static let shared = Scheduler()

    /// Ends when the process has been nearly idle for a second; Swift Testing has no event for the end of other tests.
    static let idle = Task.detached {
        var before: clock_t
        repeat {
            before = clock()
            try? await Task.sleep(for: .seconds(1))
        } while clock() - before > 100_000
    }

    private var running = 0
    private var width = 0
    private var waiting: [Int: [CheckedContinuation<Void, Never>]] = [:]

    func enter(width: Int) async {
        await withCheckedContinuation { continuation in
            self.waiting[width, default: []].append(continuation)
            self.admit()
        }
    }

    func leave() {
        self.running -= 1
        self.admit()
    }

    private func admit() {
        if self.running == 0 { self.width = self.waiting.first { !$0.value.isEmpty }?.key ?? 0 }
        while self.running < self.width, self.waiting[self.width]?.isEmpty == false {
            self.running += 1
            self.waiting[self.width]?.removeFirst().resume()
        }
    }
}
