import ApusConfiguration
import ArgumentParser
import Glibc
import Node

/// The options with which `apus run` balances HTTP backends without a configuration file.
struct InlineConfigurationOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The address to listen on; :PORT means all addresses.", valueName: "address"))
    var listen: String?

    @Option(help: ArgumentHelp("A backend; :PORT means 127.0.0.1. Repeat for each backend.", valueName: "address"))
    var to: [String] = []

    @Flag(help: "Print the equivalent YAML instead of running.")
    var printConfig: Bool = false

    var isGiven: Bool { listen != nil || !to.isEmpty || printConfig }

    func validate() throws {
        guard isGiven else { return }
        guard listen != nil, !to.isEmpty else {
            throw ValidationError("both --listen and --to are required, as in --listen :8080 --to 127.0.0.1:8001")
        }
        do {
            _ = try load()
        } catch {
            throw ValidationError(error.messages.joined(separator: "\n"))
        }
    }

    var yaml: String {
        """
        listeners:
          web:
            address: \(Self.scalar(listen ?? "", defaultHost: Self.hasIPv6 ? "[::]" : "0.0.0.0"))
            pool: web
        pools:
          web:
            algorithm: least_connections
            health_check: {type: tcp}
            backends:

        """ + to.map { "      - \(Self.scalar($0, defaultHost: "127.0.0.1"))\n" }.joined()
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

    /// Writes an address or an `http` URL without a path as a YAML string.
    private static func scalar(_ argument: String, defaultHost: String) -> String {
        var address: String = argument
        if let url = argument.wholeMatch(of: #/http://([^/]+?)(:[0-9]+)?/?/#) { address = "\(url.1)\(url.2 ?? ":80")" }
        if let port = address.wholeMatch(of: /:?([0-9]+)/) { address = "\(defaultHost):\(port.1)" }
        let escaped: [String] = address.unicodeScalars.map {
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
