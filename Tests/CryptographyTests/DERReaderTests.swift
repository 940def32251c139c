import TestSupport
import Testing

@testable import Cryptography

@Suite struct DERReaderTests {
    @Test func consecutive_values_are_read() {
        for count in [0, 1, 127, 128, 255, 256, 70_000] {
            let content = [UInt8](repeating: 7, count: count)
            var reader = DERReader((DERWriter.value(4, content) + [5, 0])[...])
            #expect(reader.readValue(tag: 5) == nil)
            #expect(reader.peek(tag: 4) == content[...])
            #expect(reader.readValue(tag: 4) == content[...])
            let last = reader.readAnyValue()
            #expect(last?.whole == [5, 0] && last?.content == [])
            #expect(reader.readAnyValue() == nil && reader.remainingBytes == [])
        }
    }

    @Test(arguments: [
        [4], [4, 1], [4, 0x81], [4, 0x80, 0, 0], [4, 0x85, 0, 0, 0, 0, 0], [4, 0x84, 0xFF, 0xFF, 0xFF, 0xFF],
    ])
    func truncated_input_is_rejected(bytes: [UInt8]) {
        var reader = DERReader(bytes[...])
        #expect(reader.readAnyValue() == nil && reader.remainingBytes == bytes[...])
    }

    @Test func identifiers_are_written_with_dots() {
        let known: [([UInt8], String)] = [
            ([0x55, 0x04, 0x03], "2.5.4.3"),
            ([0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x09, 0x01], "1.2.840.113549.1.9.1"),
            ([0x09, 0x92, 0x26, 0x89, 0x93, 0xF2, 0x2C, 0x64, 0x01, 0x19], "0.9.2342.19200300.100.1.25"),
            ([0x88, 0x37, 0x01], "2.999.1"), ([0x81], ""),
        ]
        for (bytes, text) in known { #expect(DERReader.dottedOID(bytes[...]) == text) }
        #expect(!DERReader.dottedOID(Array(repeating: 0xFF, count: 40)[...]).contains("."))
    }
}
