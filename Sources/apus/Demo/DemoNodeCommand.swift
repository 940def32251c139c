import ApusConfiguration
import ArgumentParser
import Demo
import Glibc
import Node
import Terminal

/// `apus demo-node`: a demo node that prints its dashboard port and shuts down gracefully at EOF on stdin.
struct DemoNodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "demo-node", shouldDisplay: false)

    @OptionGroup var file: ConfigurationFile

    func run() async throws {
        ParentWatch.start(end: { kill(getpid(), SIGTERM) })
        try await RunCommand.run(try file.load(), instance: nil, file: file) { node in
            // Not awaited, because a node that fails to start never gets an address.
            Task {
                if case .ip(_, let port)? = try await node.adminAddress { Console.print("\(port)") }
            }
        }
    }
}
