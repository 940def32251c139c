import Auth
import Testing

@Suite struct PasswordFileEncodingTests {
    @Test func aFileFromWindowsIsReadAndEdited() throws {
        let line = "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
        let bytes = Array("\u{FEFF}\(line) \r\n".utf16).withUnsafeBytes { Array($0) }
        #expect(try PasswordTable(file: bytes).hash(ofUser: "ann") != nil)
        #expect(PasswordFileEditor.updating(bytes, user: "ann", hash: nil) == [])
    }
}
