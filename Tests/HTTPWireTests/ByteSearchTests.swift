import Testing

@testable import HTTPWire

@Suite("SIMD byte searches")
struct ByteSearchTests {
    /// Puts every byte at every offset of inputs up to three blocks long, and searches from two offsets.
    private func expectSame(
        as stops: (UInt8) -> Bool,
        _ search: (UnsafeRawPointer, _ start: Int, _ end: Int) -> Int
    ) throws {
        for length in 1...50 {
            try withGuardedBytes(repeatElement(UInt8(ascii: "a"), count: length)) { bytes in
                let (base, text) = (try #require(bytes.baseAddress), UnsafeMutableRawBufferPointer(mutating: bytes))
                var wrong: [String] = []
                for offset in 0..<length {
                    for byte in UInt8.min...UInt8.max {
                        text[offset] = byte
                        for start in [0, min(3, length)] {
                            let expected = offset >= start && stops(byte) ? offset : length
                            if search(base, start, length) != expected { wrong.append("\(byte) at \(offset)") }
                        }
                    }
                    text[offset] = UInt8(ascii: "a")
                }
                #expect(wrong.prefix(5) == [], "in \(length) bytes")
            }
        }
    }

    @Test func finds_every_control_character_at_every_offset() throws {
        try self.expectSame(as: { $0 < 0x20 || $0 == 0x7F }, { $0.firstControlCharacterIndex(from: $1, to: $2) })
    }

    @Test func any_non_token_byte_ends_a_token() throws {
        let separators = Set(#""(),/:;<=>?@[\]{}"#.utf8)
        try self.expectSame(
            as: { $0 <= 0x20 || $0 >= 0x7F || separators.contains($0) },
            { $0.tokenEnd(from: $1, to: $2) }
        )
    }

    @Test func the_first_of_several_is_found() throws {
        for length in 1...50 {
            for offset in 0..<length {
                try withGuardedBytes((0..<length).map { $0 < offset ? UInt8(ascii: "a") : Octet.tab }) { bytes in
                    let base = try #require(bytes.baseAddress)
                    #expect(base.firstControlCharacterIndex(from: 0, to: length) == offset)
                    #expect(base.tokenEnd(from: 0, to: length) == offset)
                }
            }
        }
    }
}
