import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct ForwardAuthRequestPathTests {
    @Test(arguments: [
        ("/app/a%2Fb", "/app", ["/base/a%2Fb"]), ("/%61pp//x", "/app", ["/base/x"]), ("/x", "", ["/base/x"]),
        ("/apple", "", ["/base/le", "/base/apple"]), ("/app/%61", "/app", ["/base/a", "/base/%61"]),
    ])
    func bothTraefiksAndTheRoutesPathAreChecked(path: String, stripped: String, expected: [String]) {
        var changes = RequestChangesBeforeForwardAuth()
        changes.pathSteps = [.strip(["/app"]), .add("/base")]
        changes.strippedPrefix = stripped
        let paths = Array(path.utf8).withUnsafeBytes {
            ForwardAuthRequestPath.pathsToAuthorize(for: $0, after: changes)
        }
        #expect(paths.map { String(decoding: $0.bytes, as: UTF8.self) } == expected)
    }
}
