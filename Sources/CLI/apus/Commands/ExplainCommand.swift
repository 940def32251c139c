import ApusConfiguration
import ArgumentParser
import Base
import Control
import Node
import Statistics
import Terminal

/// `apus explain`: shows how a request would be routed.
struct ExplainCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "explain",
        abstract: "Show how a request would be routed, without sending it."
    )

    @Argument(help: "The URL, with the scheme http, https, tcp, tls or udp.")
    var url: String

    @Option(
        name: [.long, .customShort("c"), .customShort("f")],
        help: "Use this configuration file instead of a running node.",
        completion: .file(extensions: ["yaml"])
    )
    var config: String?

    @OptionGroup var admin: AdminAddressOption

    @Option(name: [.long, .customShort("X")], help: "The method (default: GET, or POST with --body).")
    var method: String?

    @Option(name: [.long, .customShort("H")], help: "A header such as 'Accept: text/html'; may be repeated.")
    var header: [String] = []

    @Option(help: "The request body.")
    var body: String?

    @Option(help: "The IP address that connects (default: 203.0.113.1).")
    var client: String?

    @Option(help: "The listener's name (default: selected by the URL's port or scheme).")
    var listener: String?

    @Option(help: "A protocol that the TLS client offers; may be repeated.")
    var alpn: [String] = []

    @Flag(help: "Print the explanation as JSON.")
    var json = false

    func validate() throws {
        if config != nil, admin.given != nil { throw ValidationError("--config and --admin are mutually exclusive") }
    }

    func run() async throws {
        var query = RequestDryRunQuery(url: url)
        (query.method, query.headers, query.body) = (method, header, body)
        (query.client, query.listener, query.alpn) = (client, listener, alpn.isEmpty ? nil : alpn)
        let explanation: RequestDryRunReport
        do {
            if let config {
                explanation = try await Node.explain(
                    query,
                    in: Self.loadConfiguration(at: config),
                    systemdSockets: SystemdSocketUnits().streamAddressesBySocketName
                )
            } else {
                explanation = try admin.withClient { try $0.explain(query) }
            }
        } catch let error as InvalidDryRunQueryError {
            Console.printError("apus: \(TextSanitizer.sanitize(error.description))")
            throw ExitStatus.failed
        }
        if json { return Console.write(try ReportFormatter.json(of: explanation)) }
        for line in ReportFormatter.lines(of: explanation) { Console.print(line) }
    }

    /// Loads a file together with the shared configuration that rollouts have stored on this host.
    private static func loadConfiguration(at path: String) throws -> Configuration {
        do throws(InvalidConfigurationError) {
            let local = try ConfigurationFileArguments.load(path: path) { Console.printError($0) }
            let shared = RolloutConfigurationLoader.storedRolloutFiles(
                for: local.withStateDirectory(default: DefaultStateDirectory(file: path).find()),
                instanceCount: SystemdSocketUnits().highestEnabledInstance
            ) {
                Console.printError("apus: warning: \($0)")
            }
            guard let shared else { return local }
            return try ConfigurationFileArguments.load(path: path, adding: shared) { _ in }
        } catch {
            Console.printErrors(error.messages)
            throw ExitStatus.badConfiguration
        }
    }
}
