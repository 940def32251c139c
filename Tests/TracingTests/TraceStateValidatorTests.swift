import Testing

@testable import Tracing

@Suite("The tracestate header") struct TraceStateValidatorTests {
    private func isValid(_ fields: [String]) -> Bool {
        var state = TraceStateValidator()
        for field in fields { Array(field.utf8).withUnsafeBytes { state.addHeaderValue($0) } }
        return state.isValid
    }

    private static func members(_ count: Int) -> String { (1...count).map { "k\($0)=\($0)" }.joined(separator: ",") }

    @Test(
        "valid headers are propagated",
        arguments: [
            ["a=1"], ["a=1 \t , \t b=2,,"], ["a=1", "", "b=2"], ["0a@b/c*d_e-f= !~\"x y"], [members(16), members(16)],
            ["\(String(repeating: "z", count: 256))=\(String(repeating: "y", count: 256))"],
        ]
    )
    func valid(fields: [String]) { #expect(self.isValid(fields)) }

    @Test(
        "one invalid member invalidates the whole state",
        arguments: [
            [], [""], ["a"], ["a="], ["=1"], ["a=1", "b=2=3"], ["A=1"], ["@a=1"], ["a =1"], ["a=é"], ["a.b=1"],
            [members(32), "b=1"], ["\(String(repeating: "z", count: 257))=1"],
            ["a=\(String(repeating: "y", count: 257))"],
        ]
    )
    func void(fields: [String]) { #expect(!self.isValid(fields)) }
}
