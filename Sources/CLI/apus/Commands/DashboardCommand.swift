import ArgumentParser
import Control
import Logging
import NIOPosix
import Terminal

/// `apus dashboard`: serves the cluster dashboard through any node.
struct DashboardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dashboard",
        abstract: "Open the cluster dashboard in a browser.",
        discussion: """
            Prints a single-use link, opens it if a browser is available, and serves the dashboard on loopback until \
            Ctrl-C. For a remote host, forward the port: ssh -L 9900:127.0.0.1:9900 HOST apus dashboard --port 9900
            """
    )

    @OptionGroup var admin: AdminAddressOption

    @Option(help: "The loopback port to serve the dashboard on. Default: any free port.")
    var port = 0

    @Flag(help: "Print the link without opening a browser.")
    var noBrowser = false

    func validate() throws {
        if !(0...65_535).contains(port) { throw ValidationError("--port must be 0 to 65535, got \(port)") }
    }

    func run() async throws {
        let client = try admin.client()
        // Fail before printing a link if the node does not respond.
        _ = try admin.withClient { try $0.get("/v1/cluster?pool=") }
        InterruptSignal.install()
        let group = MultiThreadedEventLoopGroup.singleton
        let relay = DashboardProxy(to: client, port: port, group: group, logger: Logger(label: "apus"))
        async let serving: Void = relay.run()
        let link: String
        do {
            link = try await relay.oneTimeLoginURL
        } catch {
            Console.printError("apus: \(error)")
            throw ExitStatus.failed
        }
        Console.print(link)
        let browser = noBrowser || !Console.isTerminal ? nil : BrowserLauncher(opening: link)
        while !InterruptSignal.isRequested { try await Task.sleep(for: .milliseconds(100)) }
        withExtendedLifetime(browser) {}
        await relay.stop()
        try await serving
    }
}
