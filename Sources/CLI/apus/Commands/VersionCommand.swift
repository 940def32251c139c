import ArgumentParser
import Control
import Terminal

/// `apus version`.
struct VersionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "version", abstract: "Print version and build.")

    func run() {
        Console.print("apus \(BuildInfo.version)")
        Console.print("Swift \(BuildInfo.swiftVersion)")
        Console.print("build \(BuildInfo.buildDescription)")
    }
}
