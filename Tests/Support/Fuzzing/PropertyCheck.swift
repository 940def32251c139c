/// Checks a property against many inputs, each generated from its own seed.
///
/// `Integration/simulate.sh` tries all the fixed seeds, and `Integration/test.sh` the first tenth. `APUS_SEED=N`
/// replays one seed. `APUS_LONG_SECONDS=600` runs each test that long with fresh seeds; `Integration/test.sh` then
/// selects the tests by the word "fuzz" in the function or suite name.
///
/// - Parameters:
///   - count: The number of fixed seeds.
///   - file: The test's file, for messages.
///   - function: The test's function, for messages.
///   - property: Generates and checks one input. Use `try #require` to stop at the first failure.
/// - Throws: ``FuzzFailure`` with the first failing seed.
package func checkProperty(
    _ count: UInt64,
    file: String = #fileID,
    function: String = #function,
    _ property: (inout FuzzInputGenerator) async throws -> Void
) async throws {
    let name = "\(file) \(function)"
    let note = CrashSeedReporter(name)
    func attempt(_ seed: UInt64) async throws {
        var generator = FuzzInputGenerator(seed: seed)
        note.begin(seed)
        defer { note.end() }
        do {
            try await property(&generator)
        } catch {
            throw FuzzFailure(name: name, seed: seed, reason: "\(error)".prefix(200))
        }
    }
    if let seed = FuzzSettings.seed { return try await attempt(seed) }
    guard let time = FuzzSettings.time else {
        for seed in 0..<(FuzzSettings.triesAllSeeds ? count : (count + 9) / 10) { try await attempt(seed) }
        return
    }
    let clock = ContinuousClock()
    let start = clock.now
    // Start far from the fixed seeds.
    var seed = UInt64.random(in: 1 << 32...1 << 62)
    var (tried, slowest, slowestSeed) = (0, Duration.zero, seed)
    var (before, lastYield) = (start, start)
    // Tests that assert on their coverage need at least as many inputs as there are fixed seeds.
    while before - start < time || tried < count {
        try await attempt(seed)
        let now = clock.now
        if now - before > slowest { (slowest, slowestSeed) = (now - before, seed) }
        seed += 1
        tried += 1
        before = now
        // Yield periodically, because other long tests share the threads.
        guard now - lastYield > .milliseconds(20) else { continue }
        await Task.yield()
        lastYield = clock.now
        before = lastYield
    }
    FuzzSettings.log(
        "\(name): \(tried) inputs in \(before - start); the slowest took \(slowest), seed \(slowestSeed)"
    )
}

/// An input for which a property does not hold.
package struct FuzzFailure: Error, CustomStringConvertible {
    /// File and function of the test.
    package let name: String
    /// The seed of the failing input.
    package let seed: UInt64
    /// The start of the thrown error.
    ///
    /// `#require` has already reported the details.
    package let reason: Substring

    /// Instructions for reproducing the failure.
    package var description: String { "APUS_SEED=\(seed) repeats it in \(name): \(reason)" }
}
