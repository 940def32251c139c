import ApusConfiguration
import ArgumentParser
import Base
import ConfigurationReader
import Glibc
import Import
import Node
import Terminal

/// The command line arguments that select the configuration file, and its loading.
struct ConfigurationFileArguments: ParsableArguments {
    static let defaultPath = "/etc/apus/apus.yaml"

    @Argument(help: "The configuration file (default: \(Self.defaultPath)).", completion: .file(extensions: ["yaml"]))
    var file: String?

    @Option(
        name: [.customLong("config"), .customShort("c"), .customShort("f")],
        help: "The configuration file; an alternative to the positional argument.",
        completion: .file(extensions: ["yaml"])
    )
    var option: String?

    /// Whether this is the default configuration file, which the Apus systemd service uses.
    var isDefaultPath: Bool { path == Self.defaultPath }

    var path: String { file ?? option ?? Self.defaultPath }

    func validate() throws {
        if let file, let option, file != option {
            throw ValidationError("expected one configuration file, got \(file) and \(option)")
        }
    }

    /// Loads and validates the file.
    ///
    /// On failure, prints one error per line and exits with 78.
    ///
    /// `isStrict` makes expired or not yet valid certificates and routes' unusable files errors. `host` describes the instances that share the
    /// file.
    func load(isStrict: Bool = false, on host: LocalMachineInfo = LocalMachineInfo()) throws -> Configuration {
        do {
            return try Self.load(path: path, isStrict: isStrict, hostContext: host) { Console.printError($0) }
        } catch {
            Console.printErrors(error.messages)
            throw ExitStatus.badConfiguration
        }
    }

    /// Loads and validates the file at a path, throwing errors and passing warnings to `warn`.
    static func load(
        path: String,
        isStrict: Bool = false,
        hostContext shared: LocalMachineInfo = LocalMachineInfo(),
        adding rolloutFiles: RolloutConfigurationFiles? = nil,
        warn: (String) -> Void
    ) throws(InvalidConfigurationError) -> Configuration {
        let host = HostConfigurationEnvironment()
        var shared = shared
        shared.toleratesRouteFiles = !isStrict
        shared.checkDirectoryWritable = { HostConfigurationEnvironment.writeAccessError(forDirectory: $0) }
        let bytes: [UInt8]
        do {
            bytes = try host.readFile(at: path)
        } catch {
            switch error {
            case .directory:
                let name = path.hasSuffix("/") ? path : path + "/"
                throw InvalidConfigurationError([
                    "\(path):1:1: error: is a directory; name a file, such as \(name)apus.yaml"
                ])
            case .failure(let reason):
                throw InvalidConfigurationError([
                    "\(path):1:1: error: cannot be read: \(reason); name a configuration file that this user can read"
                ])
            }
        }
        do {
            return try Configuration.load(
                bytes: bytes,
                file: path,
                environment: host,
                host: shared,
                shared: rolloutFiles,
                checkRegex: Node.regularExpressionError,
                checkFile: { Node.validateFile($0, isStrict: isStrict) },
                warn: { warn($0.description) }
            )
        } catch {
            throw InvalidConfigurationError(
                self.importCommandSuggestion(fileContents: bytes, path: path).map { [$0] }
                    ?? error.errors.map(\.description)
            )
        }
    }

    /// Returns an error that suggests `apus import` if the file is another proxy's configuration.
    private static func importCommandSuggestion(fileContents: [UInt8], path: String) -> String? {
        let text = TextFile(fileContents)?.lossyText ?? ""
        guard let product = ImportSourceFormat.detect(text), product != .envoy || text.contains("static_resources")
        else {
            return nil
        }
        // The shell truncates the output file before the import reads its input, so the two must differ.
        let host = HostConfigurationEnvironment()
        let output: String =
            [path, host.canonicalPath(of: path)].contains { $0.hasSuffix("apus.yaml") } ? "imported.yaml" : "apus.yaml"
        return "\(path):1:1: error: is for \(product.rawValue), not for Apus; "
            + "`apus import \(path) >\(output)` converts it"
    }
}
