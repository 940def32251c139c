import Base
import Testing

@Suite struct StringBytesTests {
    @Test func separatorInsideACharacterIsFound() {
        #expect("a\r\n\r\nb".components(separatedByASCII: "\n") == ["a\r", "\r", "b"])
        #expect("../\u{301}".components(separatedByASCII: "/") == ["..", "\u{301}"])
    }
}
