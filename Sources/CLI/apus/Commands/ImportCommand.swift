import ApusConfiguration
import ArgumentParser
import Base
import ConfigurationReader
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
            kubectl get ingress,ingressclass --all-namespaces --output yaml | apus import ingress - configmap.yaml
            """
    )

    @Argument(help: "The files to convert, all in the same format; - is standard input.", completion: .file())
    var files: [String]

    @Option(name: .customLong("from"), help: "The input format: nginx, haproxy or envoy (default: detected).")
    var product: ImportSourceFormat?

    @Flag(
        name: .customLong("strict"),
        help: "Exit with 1 if a protection is lost, a route or pool can no longer serve, or a file is missing."
    )
    var isStrict: Bool = false

    @Flag(name: .customLong("accept-losses"), help: "Succeed even if a protection is lost, and let the result run.")
    var acceptsLosses: Bool = false

    func run() throws {
        if files.first == "ingress", product == nil {
            return try IngressCompatibilityCheck.run(
                manifestPaths: Array(files.dropFirst()),
                acceptsLosses: acceptsLosses
            )
        }
        // Relative paths in the files are resolved against the first file's directory.
        let paths = files.map { $0 == "-" ? "/dev/stdin" : $0 }
        let importer = Importer(environment: HostConfigurationEnvironment(), checkRegex: Node.regularExpressionError) {
            ((try? BlockingHostResolver.addresses(of: $0, port: 53)) ?? []).compactMap { $0.numericHost?.host }
        }
        let outcome: Importer.Outcome
        do throws(Importer.Failure) {
            outcome = try importer.importFiles(
                at: paths,
                format: product,
                targetHost: SystemdSocketUnits().deploymentMachineForImport
            )
        } catch {
            Console.printErrors(error.lines)
            throw ExitStatus.badConfiguration
        }
        let yaml: String = acceptsLosses ? outcome.generatedYAML : outcome.guardedYAML
        guard Console.tryPrintUnescaped(String(yaml.dropLast())) else { throw ExitStatus.failed }
        Console.printErrors(outcome.diagnostics.reportLines + outcome.validationErrors)
        if !outcome.setupCommands.isEmpty {
            Console.printErrors(
                ["run these commands on this host before using the configuration:"]
                    + outcome.setupCommands.map { "  \($0)" }
            )
        }
        if !outcome.validationErrors.isEmpty { throw ExitStatus.badConfiguration }
        if outcome.losesProtection, !acceptsLosses {
            Console.printErrors([
                "error: a protection is lost, so the result does not load; replace or accept each loss and delete the line "
                    + "'\(Configuration.lostProtectionKey)', or pass --accept-losses"
            ])
            throw ExitStatus.failed
        }
        if isStrict, outcome.diagnostics.contains(where: \.needsAction) { throw ExitStatus.failed }
    }
}

extension ImportSourceFormat: ExpressibleByArgument {}
