import ApusConfiguration
import Base
import TestSupport
import Testing

@testable import Routing

@Suite struct VariableMapFileEncodingTests {
    @Test(
        "NUL is accepted where a stored rollout may have it",
        arguments: [("# a\0\nkey value\n", true), ("k\0y value\n", true), ("a 1\nb\0 \02\0\n\0", false)]
    )
    func nul(text: String, isValid: Bool) throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("map")
        try FileOperations.createIfMissing(path, with: Array(text.utf8))
        withExtendedLifetime(directory) {
            #expect(VariableMapTable.problems(inMapFile: path, .exact, ignoresCase: false).isEmpty == isValid)
        }
    }
}
