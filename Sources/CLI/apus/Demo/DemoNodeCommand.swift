import ApusConfiguration
import ArgumentParser
import Base
import Demo
import Glibc
import Node
import Terminal

/// `apus demo-node`: a demo node that prints its dashboard port and shuts down gracefully at EOF on stdin.
struct DemoNodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "demo-node", shouldDisplay: false)

    @OptionGroup var file: ConfigurationFileArguments

    func run() async throws {
        ParentProcessMonitor.start(onEOF: { kill(getpid(), SIGTERM) })
        try await RunCommand.runNode(try file.load(), instance: nil, path: file.path) { node in
            // Print the admin port from a separate task, since the wait for the address never ends if the node fails to start.
            Task {
                if case .ip(_, let port)? = try await node.adminAddress { Console.print("\(port)") }
            }
        }
    }
}
