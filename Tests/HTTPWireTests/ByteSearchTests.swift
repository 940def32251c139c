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
                for place in 0..<length {
                    for byte in UInt8.min...UInt8.max {
                        text[place] = byte
                        for start in [0, min(3, length)] {
                            let expected = place >= start && stops(byte) ? place : length
                            if search(base, start, length) != expected { wrong.append("\(byte) at \(place)") }
                        }
                    }
                    text[place] = UInt8(ascii: "a")
                }
                #expect(wrong.prefix(5) == [], "in \(length) bytes")
            }
        }
    }

    @Test func each_control_character_is_found_at_each_place() throws {
        try self.expectSame(as: { $0 < 0x20 || $0 == 0x7F }, { $0.firstControl(from: $1, to: $2) })
    }

    @Test func each_byte_that_is_no_part_of_a_token_ends_it() throws {
        let separators = Set(#""(),/:;<=>?@[\]{}"#.utf8)
        try self.expectSame(
            as: { $0 <= 0x20 || $0 >= 0x7F || separators.contains($0) },
            { $0.tokenEnd(from: $1, to: $2) }
        )
    }

    @Test func the_first_of_several_is_found() throws {
        for length in 1...50 {
            for place in 0..<length {
                try withGuardedBytes((0..<length).map { $0 < place ? UInt8(ascii: "a") : Octet.tab }) { bytes in
                    let base = try #require(bytes.baseAddress)
                    #expect(base.firstControl(from: 0, to: length) == place)
                    #expect(base.tokenEnd(from: 0, to: length) == place)
                }
            }
        }
    }
}
