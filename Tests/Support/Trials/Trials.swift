/// Tries a property on many inputs, each made from a seed of its own.
///
/// Some hundred seeds, always the same, take well below a second. `APUS_LONG_SECONDS=600` makes every such test go on for so
/// long with seeds that were never used; `APUS_SEED=N` tries one seed alone. `Integration/test.sh` finds these tests by the word
/// "trials" in the name of the function or of its suite.
///
/// - Parameters:
///   - count: Seeds of an ordinary run.
///   - file: The test's file, for messages.
///   - function: The test's function, for messages.
///   - property: Makes an input and looks at what comes of it. It checks with `try #require`, so that the first failure ends it.
/// - Throws: ``FailedTrial`` with the seed of the first input that failed.
package func tryInputs(
    _ count: UInt64,
    file: String = #fileID,
    function: String = #function,
    _ property: (inout InputMaker) async throws -> Void
) async throws {
    let name = "\(file) \(function)"
    let note = CrashNote(name)
    func attempt(_ seed: UInt64) async throws {
        var maker = InputMaker(seed: seed)
        note.begin(seed)
        defer { note.end() }
        do {
            try await property(&maker)
        } catch {
            throw FailedTrial(name: name, seed: seed, reason: "\(error)".prefix(200))
        }
    }
    if let seed = TrialSettings.seed { return try await attempt(seed) }
    guard let time = TrialSettings.time else {
        for seed in 0..<count { try await attempt(seed) }
        return
    }
    let clock = ContinuousClock()
    let start = clock.now
    // Far from those of ordinary runs.
    var seed = UInt64.random(in: 1 << 32...1 << 62)
    var (tried, slowest, slowestSeed) = (0, Duration.zero, seed)
    var (before, turn) = (start, start)
    while before - start < time {
        try await attempt(seed)
        let now = clock.now
        if now - before > slowest { (slowest, slowestSeed) = (now - before, seed) }
        seed += 1
        tried += 1
        before = now
        // Other long trials share the threads, so each gives way after a while.
        guard now - turn > .milliseconds(20) else { continue }
        await Task.yield()
        turn = clock.now
        before = turn
    }
    TrialSettings.tell(
        "\(name): \(tried) inputs in \(before - start); the slowest took \(slowest), seed \(slowestSeed)"
    )
}

/// An input for which a property does not hold.
package struct FailedTrial: Error, CustomStringConvertible {
    /// File and function of the test.
    package let name: String
    /// What the input was made from.
    package let seed: UInt64
    /// The beginning of what the property threw; `#require` has told the rest.
    package let reason: Substring

    /// What to run to see it again.
    package var description: String { "APUS_SEED=\(seed) repeats it in \(name): \(reason)" }
}
