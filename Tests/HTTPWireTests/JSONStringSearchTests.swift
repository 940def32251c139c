import HTTPWire
import Testing

struct JSONStringSearchTests {
    @Test func every_byte_is_classified_at_every_offset() {
        for byte in UInt8.min...UInt8.max {
            let isDelimiter = byte < 0x20 || byte == 0x22 || byte == 0x5C
            for offset in 1..<40 {
                var text = [UInt8](repeating: 0x61, count: 40)
                (text[0], text[offset]) = (0x22, byte)
                let found = text.withUnsafeBytes { $0.baseAddress?.firstJSONStringDelimiter(from: 1, to: 40) }
                #expect(found == (isDelimiter ? offset : 40))
            }
        }
    }
}
