import Base
import Testing

@Suite struct TextFileTests {
    private func lines(_ bytes: [UInt8]) -> [String]? {
        TextFile(bytes)?.lines.map { String(decoding: $0, as: UTF8.self) }
    }

    private func bytes<Unit>(_ units: [Unit]) -> [UInt8] { units.withUnsafeBytes { Array($0) } }

    @Test(arguments: ["a é\n\nà", "a é\r\n\r\nà\r\n", "a é\r\rà", "\u{FEFF}a é \t\n \n\u{FEFF}à\u{A0}\n"])
    func lineEndsAndMarksAreNotPartOfLines(text: String) {
        #expect(lines(Array(text.utf8)) == ["a é", "", "à"])
    }

    @Test func aStrayCarriageReturnEndsNoLine() {
        #expect(lines(Array("# a\rb\r\r\nc\n".utf8)) == ["# a\rb", "c"])
    }

    @Test("every encoding that a stored rollout may have is decoded")
    func encodings() {
        let (text, marked) = ("ab é😀\r\n", "\u{FEFF}ab é😀\r\n")
        let utf16 = [text, marked].flatMap { [bytes(Array($0.utf16)), bytes($0.utf16.map(\.byteSwapped))] }
        let scalars = marked.unicodeScalars.map(\.value)
        for file in utf16 + [Array(marked.utf8), bytes(scalars), bytes(scalars.map(\.byteSwapped))] {
            #expect(TextFile.decode(file) == text)
            #expect(lines(file) == ["ab é😀"])
        }
    }

    @Test func damagedUTF16IsRejected() {
        let utf16 = bytes(Array("\u{FEFF}one\n".utf16))
        for file in [utf16 + [0x61], utf16 + [0x00, 0xD8], Array("one\n".utf8) + utf16] {
            #expect(TextFile(file) == nil && TextFile.decode(file) == nil)
        }
    }

    @Test func latin1IsKeptAndReportedOutsideComments() throws {
        let bytes: [UInt8] = [0x23, 0xE9, 0x0A, 0x61, 0xE9]
        let file = try #require(TextFile(bytes))
        #expect(file.bytes == bytes && file.lossyText == "#\u{FFFD}\na\u{FFFD}\n")
        #expect(file.encodingWarning(path: "f")?.hasPrefix("f:2: is not UTF-8") == true)
        #expect(try #require(TextFile(Array(bytes.dropLast()))).encodingWarning(path: "f") == nil)
    }
}
