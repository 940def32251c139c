import ArgumentParser
import Demo

/// `apus demo-load`: runs the demo's load generator.
struct DemoLoadCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "demo-load", shouldDisplay: false)

    @Option(help: "Each node's share of the clients.") var shares: [Int] = []
    @Option(help: "The demo's directory.") var directory: String

    func run() async throws { try await LoadProcess.run(shares: shares, directory: directory) }
}
