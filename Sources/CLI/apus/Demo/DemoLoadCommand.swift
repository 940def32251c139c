import ArgumentParser
import Demo

/// `apus demo-load`: runs the demo's load generator.
struct DemoLoadCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "demo-load", shouldDisplay: false)

    @Option(help: "Each node's relative share of the generated requests.") var shares: [Int] = []
    @Option(help: "The demo's temporary directory.") var directory: String

    func run() async throws { try await LoadGeneratorProcess.run(clientSharesByNode: shares, directory: directory) }
}
