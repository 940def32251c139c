import Auth
import Base
import Testing

@Suite struct PasswordFileEncodingTests {
    @Test func aFileFromWindowsIsReadAndEdited() throws {
        let line = "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
        let bytes = Array("\u{FEFF}\(line) \r\n".utf16).withUnsafeBytes { Array($0) }
        let file = try #require(TextFile(bytes))
        #expect(try PasswordTable(file: file).hash(ofUser: "ann") != nil)
        #expect(PasswordFileEditor.updating(file, user: "ann", hash: nil) == [])
    }

    @Test func editingKeepsLatin1InOtherLines() throws {
        let kept: [UInt8] = Array("# caf".utf8) + [0xE9, 0x0A]
        let file = try #require(TextFile(kept + "ann:{PLAIN}a\n".utf8))
        #expect(PasswordFileEditor.updating(file, user: "ann", hash: nil) == kept)
    }
}
