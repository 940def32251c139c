import Testing

@testable import Import

@Suite("YAML scalars")
struct YAMLScalarTests {
    @Test("escapes control characters")
    func controlCharacters() throws {
        let text = "é\u{9B}\u{1}\u{202E}\"\\"
        let written = YAMLScalarFormatter.formatted(text, isInFlowCollection: false)
        #expect(written == #""é\U0000009b\U00000001\U0000202e\"\\""#)
    }
}
