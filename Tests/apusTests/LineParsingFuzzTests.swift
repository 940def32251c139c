import ApusConfiguration
import Base
import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Demo
@testable import apus

/// Fuzzes the demo's line protocols and the parsing of systemd unit files.
@Suite("Line parser fuzz tests", .sockets, DedicatedThreadsTrait.cpuBound)
struct LineParsingFuzzTests {
    @Test("demo lines round-trip, and mutated lines do not crash")
    func demo() async throws {
        try await checkProperty(1_000) { maker in
            var report = DemoBackendReport()
            (report.requestCount, report.droppedRequestCount) = (maker.below(1 << 40), maker.below(9))
            report.inFlightSamples = (0..<maker.below(4)).map { .init(tick: $0, inFlight: maker.below(99)) }
            try #require(DemoBackendReport(encodedLine: report.encodedLine) == report)
            var load = LoadGeneratorResults()
            (load.noResponseCount, load.p99Microseconds, load.responsesByNode) = (
                maker.below(9), maker.below(1 << 40), [maker.below(9)]
            )
            try #require(LoadGeneratorResults(encodedLine: load.encodedLine) == load)
            let orders = [
                LoadGeneratorCommand.ports([1 + maker.below(65_535)]), .kill(maker.below(9)), .restarted(1, port: 80),
                .rate(9),
                .startWindow, .end,
            ]
            let order = maker.element(orders)
            try #require(LoadGeneratorCommand(encodedLine: order.encodedLine) == order)
            for line in [report.encodedLine, load.encodedLine, order.encodedLine] {
                let changed = maker.mutated(line, pieces: [" ", ":", "-", "0", "99999999999999999999", "{", "\""])
                if let read = DemoBackendReport(encodedLine: changed) {
                    try #require(DemoBackendReport(encodedLine: read.encodedLine) == read)
                }
                if let read = LoadGeneratorCommand(encodedLine: changed) {
                    try #require(LoadGeneratorCommand(encodedLine: read.encodedLine) == read)
                }
                _ = LoadGeneratorResults(encodedLine: changed)
            }
        }
    }

    @Test("any unit file yields only valid addresses")
    func units() async throws {
        var template = Array("/tmp/apus-units-XXXXXX".utf8CString)
        try #require(mkdtemp(&template) != nil)
        let directory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let path = "\(directory)/a.socket"
        defer {
            unlink(path)
            rmdir(directory)
        }
        let unit =
            "[Socket]\nListenStream=80\nListenStream = [::1]:81\nFileDescriptorName=web\nListenStream=/run/a.sock\n"
        let pieces = ["\n", "=", "ListenStream=", "ListenStream=\n", "99999", "-1", ":", "%t/x", "@a", "\r", "#"]
        try await checkProperty(200) { maker in
            let file = try #require(fopen(path, "w"))
            fputs(maker.mutated(unit, pieces: pieces).filter { $0 != "\0" }, file)
            fclose(file)
            for endpoint in SystemdSocketUnits(in: [directory]).streamAddressesBySocketName.values.joined() {
                guard case .ip(_, let port) = endpoint else { continue }
                try #require((0...65_535).contains(port), "\(endpoint)")
            }
        }
    }
}
