import Testing

@testable import HTTPWire

@Suite("Header syntax")
struct HeaderSyntaxTests {
    private func check(_ text: String, _ rule: (UnsafeRawBufferPointer) -> Bool) -> Bool {
        Array(text.utf8).withUnsafeBytes(rule)
    }

    @Test("names are tokens in lower case", arguments: ["a", "x-a", "content-length", "!#$%&'*+-.^_`|~09"])
    func names(name: String) { #expect(check(name, HeaderSyntax.isValidName)) }

    @Test(
        "invalid names are rejected",
        arguments: ["", "A", "x-A", "a b", "a:", "a\r\n", "a\0", "é", "a\t", "\u{7F}", "(a)"]
    )
    func noNames(name: String) { #expect(!check(name, HeaderSyntax.isValidName)) }

    @Test(
        "values may contain anything except control characters",
        arguments: ["", "a", "a b", "a\tb", "é", ":;,\"\\", "12345678\t0"]
    )
    func values(value: String) { #expect(check(value, HeaderSyntax.isValidValue)) }

    @Test(
        "whitespace around a value and control characters are rejected",
        arguments: [" a", "a ", "\ta", "a\t", " ", "a\rb", "a\nb", "a\0b", "a\u{7F}", "12345678\n", "a\t\n1234567890"]
    )
    func noValues(value: String) { #expect(!check(value, HeaderSyntax.isValidValue)) }

    @Test("every known header is found by its name")
    func knownHeaders() {
        let names = [
            "host": KnownHeader.host, "te": .te, "transfer-encoding": .transferEncoding,
            "x-forwarded-for": .xForwardedFor,
        ]
        for (name, known) in names { #expect(Array(name.utf8).withUnsafeBytes { KnownHeader($0) } == known) }
        #expect([UInt8]().withUnsafeBytes { KnownHeader($0) } == .other)
    }

    @Test("every byte of a long name is checked")
    func longNames() {
        for count in 1...50 {
            for index in 0..<count {
                for byte in "A`{:\r0".utf8 {
                    var name = [UInt8](repeating: UInt8(ascii: "z"), count: count)
                    name[index] = byte
                    #expect(name.withUnsafeBytes(HeaderSyntax.isValidName) == "`0".utf8.contains(byte))
                }
            }
        }
    }
}
