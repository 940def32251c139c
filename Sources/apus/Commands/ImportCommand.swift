import ArgumentParser
import Import
import Node
import Terminal

/// `apus import`: converts another proxy's configuration.
struct ImportCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Convert an nginx, HAProxy or Envoy configuration.",
        discussion: """
            Prints the Apus configuration, and lists unsupported directives with alternatives on standard error: \
            apus import /etc/nginx/nginx.conf >apus.yaml

            apus import ingress PATH... reports unsupported Ingress features in manifest files or directories: \
            kubectl get ingress --all-namespaces --output yaml | apus import ingress -
            """
    )

    @Argument(help: "The files, all in the same format; - is standard input.", completion: .file())
    var files: [String]

    @Option(name: .customLong("from"), help: "The format: nginx, haproxy or envoy (default: detected).")
    var product: SourceProduct?

    func run() throws {
        // For backward compatibility, an existing file named "ingress" is imported as a file.
        if files.first == "ingress", product == nil, !IngressImport.isFile("ingress") {
            return try IngressImport.run(Array(files.dropFirst()))
        }
        // Relative paths in the files are resolved against the first file's directory.
        let paths = files.map { $0 == "-" ? "/dev/stdin" : $0 }
        let importer = Importer(environment: HostEnvironment(), checkRegex: Node.validateRegularExpression)
        let outcome: Importer.Outcome
        do throws(Importer.Failure) {
            outcome = try importer.importFiles(of: paths, for: product, on: SocketUnits().packagedHost)
        } catch {
            Console.printErrors(error.lines)
            throw ExitStatus.badConfiguration
        }
        guard Console.printChecked(String(outcome.generatedYAML.dropLast())) else { throw ExitStatus.failed }
        Console.printErrors(outcome.remarks.reportLines + outcome.validationErrors)
        if !outcome.setupCommands.isEmpty {
            Console.printErrors(
                ["run these commands on this host before using the configuration:"]
                    + outcome.setupCommands.map { "  \($0)" }
            )
        }
        if !outcome.validationErrors.isEmpty { throw ExitStatus.badConfiguration }
    }
}

extension SourceProduct: ExpressibleByArgument {}
