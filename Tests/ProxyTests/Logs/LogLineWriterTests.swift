import NIOCore
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct LogLineWriterTests {
    @Test(arguments: [0, 9, 10, 99, 100, 12_345_678_901, UInt64.max])
    func writes_decimal_numbers(number: UInt64) {
        var line = ByteBuffer()
        line.write(maxLength: 20) { $0.write(number) }
        #expect(String(buffer: line) == "\(number)")
    }

    /// Tests every byte at every offset, since eight bytes are checked at a time.
    @Test func every_special_byte_is_found_at_every_offset() {
        for byte in UInt8.min...UInt8.max {
            let isPlain = (0x20..<0x7F).contains(byte) && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
            for offset in 0..<19 {
                var text = [UInt8](repeating: UInt8(ascii: "a"), count: 19)
                text[offset] = byte
                let plain = text.withUnsafeBytes { $0.unescapedPrefixLength }
                #expect(plain == (isPlain ? 19 : offset), "byte \(byte) at \(offset)")
            }
        }
    }
}
