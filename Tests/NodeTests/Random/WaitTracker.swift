@testable import Harness

/// Tracks what a fuzz test is waiting for, so that a hang can be diagnosed.
final class WaitTracker: Sendable {
    /// An error annotated with the pending wait.
    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private struct State {
        var open: [Int: String] = [:]
        var next = 0
    }

    private let state = Monitor(State())

    /// Records a wait for the duration of `body`.
    func during<Result>(_ what: String, _ body: () throws -> Result) rethrows -> Result {
        let number = self.begin(what)
        defer { self.end(number) }
        return try body()
    }

    /// Records a wait for an async `body`, and annotates its errors.
    func during<Result>(_ what: String, _ body: () async throws -> Result) async throws -> Result {
        let number = self.begin(what)
        defer { self.end(number) }
        do {
            return try await body()
        } catch let failure as Failure {
            throw failure
        } catch {
            throw Failure(description: "\(error) during \(what)")
        }
    }

    private func begin(_ what: String) -> Int {
        self.state.update { state in
            state.next += 1
            state.open[state.next] = what
            return state.next
        }
    }

    private func end(_ number: Int) { self.state.update { $0.open[number] = nil } }

    /// Runs `body` with a time limit.
    ///
    /// - Throws: The error of `body`, or ``WireError/hang`` with the pending waits, in which case `body` is abandoned.
    func limit(seconds: Int, _ body: @escaping @Sendable () async throws -> Void) async throws {
        let result = Monitor<Result<Void, any Error>?>(nil)
        Task {
            do {
                try await body()
                result.update { $0 = .success(()) }
            } catch {
                result.update { $0 = .failure(error) }
            }
        }
        // Count sleeps instead of wall time, so the limit stretches on an overloaded machine.
        for _ in 0..<(seconds * 200) {
            if let result = result.now { return try result.get() }
            try await Task.sleep(for: .milliseconds(5))
        }
        let open = self.state.now.open.sorted { $0.key < $1.key }.map(\.value)
        throw WireError.hang("waiting for \(open.joined(separator: "; "))")
    }
}
