/// Waits for a step of startup that has no event.
///
/// Several tasks wait at once. At a fixed short interval, they would take the CPU time that a slow start needs.
enum StartupPoll {
    /// The time until the next check, which grows with the time that the task has waited.
    static func interval(after waited: Duration) -> Duration {
        min(max(waited / 25, .milliseconds(5)), .milliseconds(100))
    }

    static func wait(until isDone: () -> Bool) async throws {
        let start: ContinuousClock.Instant = .now
        while !isDone() { try await Task.sleep(for: self.interval(after: .now - start)) }
    }
}
