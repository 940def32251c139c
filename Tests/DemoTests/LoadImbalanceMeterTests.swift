import NIOCore
import Testing

@testable import Demo

@Suite("Evenness of the backends' load")
struct LoadImbalanceMeterTests {
    private func samples(_ counts: [Int], from moment: Int = 100) -> [DemoBackendReport.Sample] {
        counts.enumerated().map { DemoBackendReport.Sample(tick: moment + $0.offset, inFlight: $0.element) }
    }

    private func evenness(_ backends: [[Int]], weights: [Int]) -> Double? {
        var evenness = LoadImbalanceMeter(backendWeights: weights, sampleIndexRange: 100...200)
        for (index, counts) in backends.enumerated() { evenness.add(samples(counts), backendIndex: index) }
        return evenness.peakToMeanLoad
    }

    @Test("equal loads are even, whatever they are")
    func even() throws {
        #expect(try #require(evenness([[1, 5], [1, 5], [1, 5]], weights: [1, 1, 1])) == 1)
    }

    @Test("a backend of twice the weight may have twice the load")
    func weighted() throws {
        #expect(try #require(evenness([[2, 8], [1, 4]], weights: [2, 1])) == 1)
    }

    @Test("all load on one of four backends gives a ratio of 4")
    func uneven() throws {
        #expect(try #require(evenness([[8], [0], [0], [0]], weights: [1, 1, 1, 1])) == 4)
    }

    @Test("the ratio is averaged over ticks")
    func mean() throws {
        #expect(try #require(evenness([[3, 4], [3, 0]], weights: [1, 1])) == 1.5)
    }

    @Test("idle, incomplete and out-of-window ticks are ignored")
    func ignored() throws {
        var evenness = LoadImbalanceMeter(backendWeights: [1, 1], sampleIndexRange: 100...200)
        #expect(evenness.peakToMeanLoad == nil)
        evenness.add(samples([0, 7, 2]), backendIndex: 0)
        evenness.add(samples([0]), backendIndex: 1)
        evenness.add(samples([2], from: 102), backendIndex: 1)
        evenness.add(samples([9], from: 201), backendIndex: 0)
        evenness.add(samples([0], from: 201), backendIndex: 1)
        #expect(try #require(evenness.peakToMeanLoad) == 1)
    }

    @Test("a backend report round-trips through its line format")
    func line() throws {
        var line = DemoBackendReport()
        line.requestCount = 12
        line.droppedRequestCount = 3
        line.requestsOverConnectionLimit = 5
        line.inFlightSamples = samples([1, 0, 25])
        #expect(DemoBackendReport(encodedLine: line.encodedLine) == line)
        #expect(DemoBackendReport(encodedLine: DemoBackendReport().encodedLine) == DemoBackendReport())
    }

    @Test(
        "a malformed report parses as nil",
        arguments: ["", "1", "1 2", "a 1 0", "1 2 x", "1 2 0 3", "1 2 0 3:", "1 2 0 3:4:5", "1 2 0 x:1"]
    )
    func noLine(text: String) {
        #expect(DemoBackendReport(encodedLine: text) == nil)
    }

    @Test("ticks are 10 ms intervals of the shared clock")
    func moments() {
        #expect(DemoBackendReport.sampleIndex(at: .uptimeNanoseconds(0)) == 0)
        #expect(DemoBackendReport.sampleIndex(at: .uptimeNanoseconds(9_999_999)) == 0)
        #expect(DemoBackendReport.sampleIndex(at: .uptimeNanoseconds(10_000_000)) == 1)
    }
}
