package import Foundation

/// Runs local commands and waits for them to exit.
package enum Command {
    /// The result of a program.
    package struct Output: Sendable {
        /// The exit status, or 128 plus the signal number.
        package var status: Int32
        /// The captured standard output.
        package var standardOutput: Data
        /// The captured standard error.
        package var standardError: Data

        /// Standard output as text, without white space around it.
        package var text: String {
            String(decoding: standardOutput, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines)
        }
    }

    /// A program that failed or took too long.
    package struct Failure: Error, CustomStringConvertible {
        /// The program and its arguments.
        package var words: [String]
        /// The exit status and output.
        package var output: Output

        /// The command, its exit status and the end of its output.
        package var description: String {
            let said = String(decoding: output.standardError + output.standardOutput, as: UTF8.self)
            return "`\(words.joined(separator: " "))` ended with \(output.status): \(said.suffix(500))"
        }
    }

    /// Runs a program and returns its result, whatever its status.
    ///
    /// - Parameters:
    ///   - words: The program, looked up in the PATH, and its arguments.
    ///   - limit: After this time it is ended by SIGTERM.
    /// - Returns: The status and output.
    /// - Throws: When it cannot be started.
    package static func result(_ words: [String], within limit: Duration = .seconds(60)) async throws -> Output {
        try await withCheckedThrowingContinuation { continuation in
            DispatchQueue.global().async {
                continuation.resume(with: Result { try Self.runToEnd(words, limit: limit) })
            }
        }
    }

    /// Runs a program that must succeed.
    ///
    /// - Parameters:
    ///   - words: The program, looked up in the PATH, and its arguments.
    ///   - limit: After this time it is ended by SIGTERM, which is a failure.
    /// - Returns: The standard output as text, without white space around it.
    /// - Throws: ``Failure`` when its status is not 0.
    @discardableResult
    package static func run(_ words: [String], within limit: Duration = .seconds(60)) async throws -> String {
        let output = try await result(words, within: limit)
        guard output.status == 0 else { throw Failure(words: words, output: output) }
        return output.text
    }

    private static func runToEnd(_ words: [String], limit: Duration) throws -> Output {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = words
        let output = Pipe()
        let errors = Pipe()
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = output
        process.standardError = errors
        try process.run()
        let identifier = process.processIdentifier
        let guardian = DispatchWorkItem { kill(identifier, SIGTERM) }
        DispatchQueue.global().asyncAfter(deadline: .now() + limit.inSeconds, execute: guardian)
        let collected = Collected()
        let group = DispatchGroup()
        DispatchQueue.global().async(group: group) { collected.set(errors.fileHandleForReading.readDataToEndOfFile()) }
        let standardOutput = output.fileHandleForReading.readDataToEndOfFile()
        group.wait()
        process.waitUntilExit()
        guardian.cancel()
        let status = process.terminationReason == .exit ? process.terminationStatus : 128 + process.terminationStatus
        return Output(status: status, standardOutput: standardOutput, standardError: collected.get())
    }
}

/// Passes bytes from one thread to another.
private final class Collected: @unchecked Sendable {
    private let lock = NSLock()
    private var data = Data()

    func set(_ data: Data) { self.lock.withLock { self.data = data } }
    func get() -> Data { self.lock.withLock { self.data } }
}

extension Duration {
    /// The time in seconds.
    package var inSeconds: Double {
        Double(components.seconds) + Double(components.attoseconds) * 1e-18
    }

    /// The time in milliseconds.
    package var inMilliseconds: Double { inSeconds * 1_000 }
}
