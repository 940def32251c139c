import ArgumentParser
import Base
import Glibc
import Terminal

/// `apus keygen`: generates a cluster encryption key.
struct KeygenCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keygen",
        abstract: "Print a new 256-bit cluster key in base64.",
        discussion: """
            A key file has one key per line. The first encrypts, all decrypt. To rotate without downtime, add the new \
            one at the end on every node, then move it to the top, then remove the old one; reload after each step.
            """
    )

    func run() throws {
        guard Console.tryPrintUnescaped(Self.generateClusterKey()) else {
            let reason = String(cString: strerror(errno))
            Console.printError("error: cannot write the key: \(reason)")
            throw ExitCode.failure
        }
    }

    /// Generates a random key in key file format.
    static func generateClusterKey() -> String {
        // On Linux the system generator uses getrandom(2), which is cryptographically secure.
        var random = SystemRandomNumberGenerator()
        let key = (0..<4).flatMap { _ in withUnsafeBytes(of: random.next() as UInt64) { Array($0) } }
        return Base64.encodedString(of: key)
    }
}
