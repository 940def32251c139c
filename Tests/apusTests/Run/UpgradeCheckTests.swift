import Base
import FoundationEssentials
import TestTraits
import Testing

@testable import apus

@Suite("apus check --upgrade", .sockets, .timeLimit(.minutes(3)), DedicatedThreadsTrait.blocking)
struct UpgradeCheckTests {
    private struct NoDirectory: Error {}

    @Test("a file that needs no upgrade step passes, and an invalid one fails")
    func verdict() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let file = "\(directory.path)/apus.yaml"
        for (status, isValid) in [(204, true), (9, false)] {
            try "listeners: {web: {address: '127.0.0.1:0', routes: [{respond: {status: \(status)}}]}}"
                .write(toFile: file, atomically: false, encoding: .utf8)
            let program = try RunningProgram(["check", "--upgrade", file])
            #expect((program.untilEnded() == 0) == isValid, "\(program.lines)")
            #expect(program.lines.contains("\(file): OK") == isValid)
        }
    }
}
