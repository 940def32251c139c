import Rollouts
import Testing

@Suite struct UnifiedDiffTests {
    private func lines(_ old: String, _ new: String) -> [String] {
        func bytes(_ letters: String) -> [UInt8] { letters.utf8.flatMap { [$0, 10] } }
        return UnifiedDiff.hunkLines(from: bytes(old), to: bytes(new))
    }

    @Test("hunks match diff -u")
    func hunks() {
        #expect(lines("abc", "abc").isEmpty)
        #expect(lines("", "ab") == ["@@ -0,0 +1,2 @@", "+a", "+b"])
        #expect(lines("ab", "") == ["@@ -1,2 +0,0 @@", "-a", "-b"])
        #expect(
            lines("abcdefghijklm", "aXcdefghijklmn") == [
                "@@ -1,5 +1,5 @@", " a", "-b", "+X", " c", " d", " e", "@@ -11,3 +11,4 @@", " k", " l", " m", "+n",
            ]
        )
    }
}
