import ApusConfiguration
import ArgumentParser
import Glibc
import Import
import Node
import Terminal

/// What names the configuration file on the command line, and the reading of it.
struct ConfigurationFile: ParsableArguments {
    static let standard = "/etc/apus/apus.yaml"

    @Argument(help: "The configuration file (default: \(Self.standard)).", completion: .file(extensions: ["yaml"]))
    var file: String?

    @Option(
        name: [.customLong("config"), .customShort("c"), .customShort("f")],
        help: "The same.",
        completion: .file(extensions: ["yaml"])
    )
    var option: String?

    /// Whether it is the one that the package's units read.
    var isPackaged: Bool { path == Self.standard }

    var path: String { file ?? option ?? Self.standard }

    func validate() throws {
        if let file, let option, file != option {
            throw ValidationError("one configuration file is read, got \(file) and \(option)")
        }
    }

    /// Reads and validates the file; prints everything that is wrong with it, one error a line, and ends with 78.
    ///
    /// `isStrict`: Whether a certificate out of its time is an error. `host`: The instances among which it is to work.
    func load(isStrict: Bool = false, on host: SharedHost = SharedHost()) throws -> Configuration {
        do {
            return try Self.load(path: path, isStrict: isStrict, on: host) { Console.printError($0) }
        } catch {
            Console.printErrors(error.lines)
            throw ExitStatus.badConfiguration
        }
    }

    /// The same for the file at a path; errors are thrown, and `warn` is called for what should be corrected.
    static func load(
        path: String,
        isStrict: Bool = false,
        on shared: SharedHost = SharedHost(),
        adding part: SharedPart? = nil,
        warn: (String) -> Void
    ) throws(BadConfiguration) -> Configuration {
        let host = HostSurroundings()
        let bytes: [UInt8]
        do {
            bytes = try host.bytes(of: path)
        } catch {
            switch error {
            case .directory:
                let name = path.hasSuffix("/") ? path : path + "/"
                throw BadConfiguration(["\(path):1:1: error: is a directory; name a file, such as \(name)apus.yaml"])
            case .failure(let reason):
                throw BadConfiguration(["\(path):1:1: error: cannot be read: \(reason)"])
            }
        }
        do {
            return try Configuration.load(
                bytes: bytes,
                file: path,
                surroundings: host,
                host: shared,
                shared: part,
                checkRegex: Node.validateRegularExpression,
                checkFile: { Node.validateFile($0, isStrict: isStrict) },
                warn: { warn($0.description) }
            )
        } catch {
            throw BadConfiguration(self.foreign(bytes, path).map { [$0] } ?? error.errors.map(\.description))
        }
    }

    /// The error for a file that is another program's; nil for any other.
    private static func foreign(_ bytes: [UInt8], _ path: String) -> String? {
        let text = Document.text(of: bytes)
        guard let product = Product.of(text), product != .envoy || text.contains("static_resources") else { return nil }
        return "\(path):1:1: error: is for \(product.rawValue), not for Apus; "
            + "`apus import \(path) >apus.yaml` makes a configuration of it"
    }
}
