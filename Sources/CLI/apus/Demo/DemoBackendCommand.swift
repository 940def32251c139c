import ArgumentParser
import Demo

/// `apus demo-backend`: one backend of the demo.
struct DemoBackendCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "demo-backend", shouldDisplay: false)

    @Option var kind: DemoBackendKind

    func run() async throws { try await DemoBackendProcess.run(kind) }
}

extension DemoBackendKind: ExpressibleByArgument {}
