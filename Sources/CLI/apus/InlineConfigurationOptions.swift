import ApusConfiguration
import ArgumentParser
import ConfigurationReader
import Glibc
import Node

/// The options with which `apus run` balances HTTP backends without a configuration file.
struct InlineConfigurationOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The address to listen on; :PORT means all addresses.", valueName: "address"))
    var listen: [String] = []

    @Option(help: ArgumentHelp("A backend; :PORT means 127.0.0.1. Repeat for each backend.", valueName: "address"))
    var to: [String] = []

    @Flag(help: "Print the equivalent YAML instead of running.")
    var printConfig: Bool = false

    var isGiven: Bool { !listen.isEmpty || !to.isEmpty || printConfig }

    func validate() throws {
        guard isGiven else { return }
        guard !listen.isEmpty, !to.isEmpty else {
            throw ValidationError("both --listen and --to are required, as in --listen :8080 --to 127.0.0.1:8001")
        }
        guard listen.count == 1 else {
            throw ValidationError("several --listen addresses need a file; start from --print-config")
        }
        for backend in to where !backend.hasPrefix("unix:") {
            if backend.contains(",") { throw ValidationError("--to takes one address; repeat it for each backend") }
            if Self.address(backend, defaultHost: "").contains("/") {
                throw ValidationError(
                    "--to: TLS and paths need a file with 'tls' or 'rewrite'; start from --print-config"
                )
            }
        }
        do {
            _ = try load()
        } catch {
            throw ValidationError(error.messages.joined(separator: "\n"))
        }
    }

    var yaml: String {
        let bound: String = Self.address(listen.joined(), defaultHost: Self.hasIPv6 ? "[::]" : "0.0.0.0")
        return """
            listeners:
              web:
                address: \(Self.quoted(bound.replacing(/^localhost:/, with: "127.0.0.1:")))
                pool: web
            pools:
              web:
                algorithm: least_connections
                health_check: {type: tcp}
                backends:

            """ + to.map { "      - \(Self.quoted(Self.address($0, defaultHost: "127.0.0.1")))\n" }.joined()
    }

    /// Parses the equivalent YAML, and attributes each error to its option.
    func load() throws(InvalidConfigurationError) -> Configuration {
        do {
            return try Configuration.load(yaml: yaml, file: "command line", checkRegex: Node.regularExpressionError)
        } catch {
            throw InvalidConfigurationError(
                error.errors.map { "\($0.keyPath.hasPrefix("pools") ? "--to" : "--listen"): \($0.message)" }
            )
        }
    }

    /// Converts a port or an `http` URL without a path to an address.
    private static func address(_ argument: String, defaultHost: String) -> String {
        var address: String = argument
        if let url = argument.wholeMatch(of: #/http://([^/]+?)(:[0-9]+)?/?/#) { address = "\(url.1)\(url.2 ?? ":80")" }
        if let port = address.wholeMatch(of: /:?([0-9]+)/) { address = "\(defaultHost):\(port.1)" }
        return address
    }

    private static func quoted(_ text: String) -> String {
        let escaped: [String] = text.unicodeScalars.map {
            $0.value < 0x20 || $0 == "\"" || $0 == "\\"
                ? "\\x" + String($0.value + 0x100, radix: 16).dropFirst() : String($0)
        }
        return "\"\(escaped.joined())\""
    }

    private static var hasIPv6: Bool {
        let probe: CInt = socket(AF_INET6, CInt(SOCK_STREAM.rawValue), 0)
        return probe >= 0 && close(probe) == 0
    }
}
