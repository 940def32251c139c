import TestSupport
import Testing

@testable import Tracing

@Suite("The traceparent header") struct TraceContextTests {
    private static let valid = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

    private func read(_ text: String) -> TraceContext? { Array(text.utf8).withUnsafeBytes { TraceContext($0) } }

    private func written(_ context: TraceContext) -> String {
        var text = ""
        context.withHeaderValue { text = String(decoding: $0, as: UTF8.self) }
        return text
    }

    @Test func a_header_round_trips() throws {
        let context = try #require(self.read(Self.valid))
        #expect(context.traceIDHex == "4bf92f3577b34da6a3ce929d0e0e4736" && context.spanIDHex == "00f067aa0ba902b7")
        #expect(context.isSampled && self.written(context) == Self.valid)
        let other = try #require(self.read(Self.valid.replacing("-01", with: "-02")))
        #expect(!other.isSampled && self.written(other).hasSuffix("-02"))
    }

    @Test("extra fields of a later version are dropped", arguments: ["", "-", "-what-the-future-brings"])
    func laterVersions(rest: String) throws {
        let text = "cc" + Self.valid.dropFirst(2).dropLast(2) + "ff" + rest
        #expect(self.written(try #require(self.read(text))) == Self.valid.dropLast(2) + "03")
    }

    @Test(
        "invalid values are ignored",
        arguments: [
            "", "00", "\(valid)-", "\(valid)-00", "\(valid)0", "ff\(valid.dropFirst(2))", "cc\(valid.dropFirst(2)).",
            valid.uppercased(), valid.replacing("4bf92f3577b34da6a3ce929d0e0e4736", with: zeros(32)),
            valid.replacing("00f067aa0ba902b7", with: zeros(16)), valid.replacing("-", with: "_"),
            valid.replacing("4bf", with: "4bg"), String(valid.dropLast()), "\(valid), \(valid)",
        ]
    )
    func wrongFields(text: String) { #expect(self.read(text) == nil) }

    private static func zeros(_ count: Int) -> String { String(repeating: "0", count: count) }

    @Test func a_sampler_meets_its_rate() {
        var random = FuzzInputGenerator(seed: 1)
        func share(_ millionths: Int) -> Double {
            let sampler = SpanSampler(ratePerMillion: millionths)
            let sampled = (0..<20_000).count { _ in
                sampler.makeContext(
                    parent: nil,
                    forcedSampling: nil,
                    randomIDs: (random.next(), random.next(), random.next())
                )
                .isSampled
            }
            return Double(sampled) / 20_000
        }
        #expect(share(0) == 0 && share(SpanSampler.rateDenominator) == 1)
        #expect(abs(share(100_000) - 0.1) < 0.01)
    }

    @Test func rates_of_zero_and_one_are_exact() {
        let all = SpanSampler(ratePerMillion: SpanSampler.rateDenominator)
        #expect(all.makeContext(parent: nil, forcedSampling: nil, randomIDs: (1, 0, 0)).isSampled)
        let none = SpanSampler(ratePerMillion: 0)
        #expect(!none.makeContext(parent: nil, forcedSampling: nil, randomIDs: (1, 0, .max)).isSampled)
    }

    @Test func a_forced_decision_beats_the_parent_which_beats_the_rate() throws {
        let parent = try #require(self.read(Self.valid))
        let none = SpanSampler(ratePerMillion: 0)
        let span = none.makeContext(parent: parent, forcedSampling: nil, randomIDs: (7, 8, 9))
        #expect(span.isSampled && span.traceID == parent.traceID && span.spanIDHex == "0000000000000007")
        #expect(!none.makeContext(parent: parent, forcedSampling: false, randomIDs: (7, 8, 9)).isSampled)
        #expect(none.makeContext(parent: nil, forcedSampling: true, randomIDs: (7, 8, 9)).isSampled)
        // Zero is not a valid ID.
        let zero = none.makeContext(parent: nil, forcedSampling: nil, randomIDs: (0, 0, 0))
        #expect(self.read(self.written(zero)) == zero)
    }
}
