import Base
import TestSupport
import Testing

@Suite("Base64")
struct Base64Tests {
    @Test(
        "the test vectors of RFC 4648 section 10 match",
        arguments: [
            ("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foob", "Zm9vYg=="), ("fooba", "Zm9vYmE="),
            ("foobar", "Zm9vYmFy"),
        ]
    )
    func vectors(bytes: String, text: String) {
        #expect(Base64.encodedString(of: Array(bytes.utf8)) == text)
        #expect(Base64.decode(Array(text.utf8)) == Array(bytes.utf8))
        let short = text.prefix { $0 != "=" }
        #expect(Base64.encodedString(of: Array(bytes.utf8), as: .url) == short)
        #expect(Base64.decodeLenient(Array(short.utf8)) == Array(bytes.utf8))
    }

    @Test("the alphabets differ in two characters")
    func alphabets() {
        let bytes: [UInt8] = [0xFB, 0xEF, 0xFF]
        #expect(Base64.encodedString(of: bytes) == "++//")
        #expect(Base64.encodedString(of: bytes, as: .url) == "--__")
        #expect(Base64.decode(Array("--__".utf8)) == nil)
        #expect(Base64.decode(Array("++//".utf8), as: .url) == nil)
        #expect(Base64.decodeLenient(Array("+-/_".utf8)) == bytes)
    }

    @Test("only the canonical encoding is accepted", arguments: 0...33)
    func strictness(count: Int) {
        var generator = FuzzInputGenerator(seed: UInt64(count))
        let bytes = (0..<count).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
        let text = Base64.encode(bytes, as: .url)
        #expect(Base64.decode(text, as: .url) == bytes)
        for bad in "=+/ \0".utf8 { #expect(Base64.decode(text + [bad], as: .url) == nil) }
        // A trailing digit or nonzero trailing bits.
        if count % 3 == 0 { #expect(Base64.decode(text + Array("A".utf8), as: .url) == nil) }
        if count % 3 == 1 { #expect(Base64.decode(Array(text.dropLast()) + Array("_".utf8), as: .url) == nil) }
        let padded = Base64.encode(bytes)
        #expect(Base64.decode(padded) == bytes)
        if padded.last == UInt8(ascii: "=") { #expect(Base64.decode(Array(padded.dropLast())) == nil) }
        #expect(Base64.decode(padded + Array("====".utf8)) == nil)
    }
}
