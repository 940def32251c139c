import Base
import Testing

@Suite struct TextFileNormalizerTests {
    private let clean = Array("a é\n\nà\n".utf8)

    @Test(arguments: ["a é\r\n\r\nà\r\n", "a é\r\rà\r", "\u{FEFF}a é \t\n \n\u{FEFF}à\u{A0}\n"])
    func untidyFilesEqualTheCleanFile(text: String) {
        #expect(TextFileNormalizer.normalized(Array(text.utf8)) == clean)
        #expect(TextFileNormalizer.normalized(Array(text.utf16).withUnsafeBytes { Array($0) }) == clean)
        #expect(TextFileNormalizer.normalized(text.utf16.map(\.byteSwapped).withUnsafeBytes { Array($0) }) == clean)
        let scalars = "\u{FEFF}\(text)".unicodeScalars.map(\.value)
        #expect(TextFileNormalizer.normalized(scalars.withUnsafeBytes { Array($0) }) == clean)
    }

    @Test func latin1IsReportedOutsideComments() {
        let bytes: [UInt8] = [0x23, 0xE9, 0x0A, 0x61, 0xE9]
        #expect(TextFileNormalizer.normalized(bytes) == bytes)
        #expect(TextFileNormalizer.encodingWarning(for: bytes, path: "f")?.hasPrefix("f:2: is not UTF-8") == true)
        #expect(TextFileNormalizer.encodingWarning(for: clean, path: "f") == nil)
    }
}
