import Testing

@testable import Base

@Suite struct StringSearchTests {
    @Test(arguments: [
        ("a${b", "${", true), ("a$", "${", false), ("", "", true), ("", "a", false), ("/\u{301}", "/", true),
    ])
    func searchesBytes(text: String, part: String, isFound: Bool) { #expect(text.containsBytes(of: part) == isFound) }

    @Test(arguments: [("aZ09-", true), ("a_", false), ("@", false), ("[", false), (":", false), ("é", false)])
    func alphanumerics(text: String, expected: Bool) { #expect(text.isAlphanumeric(except: "-") == expected) }

    @Test func eachLiteralIsCompiledOnce() {
        var evaluations = 0
        func digits() -> Regex<Substring> {
            evaluations += 1
            return #/\d+/#
        }
        for _ in 0..<3 {
            let (first, second) = (compiledOnce(digits()), compiledOnce(#/b/#))
            #expect("a1".contains(first) && !"a1".contains(second))
        }
        #expect(evaluations == 1)
    }
}
