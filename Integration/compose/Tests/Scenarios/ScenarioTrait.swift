import Foundation
import Scene
import Testing

/// Restores the test environment before a scenario, and writes its record after it.
struct ScenarioTrait: TestTrait, TestScoping {
    var name: ScenarioName

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @Sendable () async throws -> Void
    ) async throws {
        let record = Record(name: name.rawValue)
        do {
            try await Scene.reset()
            try await Scenario.$current.withValue(Scenario(record: record)) { try await function() }
        } catch {
            Scenario(record: record).fail("\(error)")
        }
        record.end()
        if !record.now.failures.isEmpty {
            await Scene.collect(to: Report.folder.appending(path: "failures/\(name.rawValue)"), since: record.begin)
        }
        try await Report.shared.add(record)
    }
}

extension Trait where Self == ScenarioTrait {
    /// Makes a test the scenario of this name.
    static func scenario(_ name: ScenarioName) -> Self { Self(name: name) }
}

/// The record that a test writes about its scenario.
struct Scenario {
    @TaskLocal static var current = Scenario(record: Record(name: "none"))

    let record: Record

    /// Records a measured value with its name and unit.
    func figure(_ text: String) { record.figure(text) }

    /// Records a failure if the condition is false, and continues.
    func expect(_ holds: Bool, _ what: String, sourceLocation: SourceLocation = #_sourceLocation) {
        if !holds { fail(what, sourceLocation: sourceLocation) }
    }

    /// Records a time, and checks that it is within a limit.
    func expect(
        _ what: String,
        took time: Duration,
        within limit: Duration,
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let text = "\(what) took \(Self.text(time))"
        figure(text)
        expect(time <= limit, "\(text), at most \(Self.text(limit)) allowed", sourceLocation: sourceLocation)
    }

    /// Records a failure.
    func fail(_ what: String, sourceLocation: SourceLocation = #_sourceLocation) {
        record.failure(what)
        Issue.record(Comment(rawValue: what), sourceLocation: sourceLocation)
    }

    /// Runs a load during a closure, and records its result.
    func under(
        rate: Int,
        _ options: String...,
        title: String,
        to address: String = Front.address + ":80",
        by program: String = "load.py",
        do body: (Load) async throws -> Void
    ) async throws -> LoadResult {
        let load = try await Load.start(rate: rate, options, to: address, by: program)
        do {
            try await body(load)
        } catch {
            fail("\(error)")
        }
        let result = try await load.stop()
        record.plot(title, result)
        figure("\(title): \(result.text)")
        return result
    }

    /// Formats a duration.
    static func text(_ time: Duration) -> String {
        time < .seconds(10) ? "\(Int(time.inMilliseconds)) ms" : String(format: "%.1f s", time.inSeconds)
    }
}

/// All scenarios, one after another: they share the test environment.
@Suite(.serialized)
struct Scenarios {}
