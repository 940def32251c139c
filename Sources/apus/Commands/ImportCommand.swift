import ArgumentParser
import Import
import Node
import Terminal

/// `apus import`: makes a configuration of one for another program.
struct ImportCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Make a configuration of one for nginx, HAProxy or Envoy.",
        discussion: """
            Prints the configuration, and on standard error each directive that it has not, with what to do instead: \
            apus import /etc/nginx/nginx.conf >apus.yaml

            apus import ingress PATH... tells what the Ingresses in manifests or folders of them would lose: \
            kubectl get ingress --all-namespaces --output yaml | apus import ingress -
            """
    )

    @Argument(help: "The files, all for one program; - is standard input.", completion: .file())
    var files: [String]

    @Option(name: .customLong("from"), help: "The program: nginx, haproxy or envoy (default: found out).")
    var product: Product?

    func run() throws {
        // A file of that name is read as it always was.
        if files.first == "ingress", product == nil, !IngressImport.isFile("ingress") {
            return try IngressImport.run(Array(files.dropFirst()))
        }
        // Relative names of files in them belong to the folder of the first.
        let paths = files.map { $0 == "-" ? "/dev/stdin" : $0 }
        let importer = Importer(surroundings: HostSurroundings(), checkRegex: Node.validateRegularExpression)
        let outcome: Importer.Outcome
        do throws(Importer.Failure) {
            outcome = try importer.outcome(of: paths, for: product, on: SocketUnits().packagedHost)
        } catch {
            Console.printErrors(error.lines)
            throw ExitStatus.badConfiguration
        }
        guard Console.deliver(String(outcome.text.dropLast())) else { throw ExitStatus.failed }
        Console.printErrors(outcome.remarks.lines + outcome.errors)
        if !outcome.commands.isEmpty {
            Console.printErrors(["run on this host before the file is used:"] + outcome.commands.map { "  \($0)" })
        }
        if !outcome.errors.isEmpty { throw ExitStatus.badConfiguration }
    }
}

extension Product: ExpressibleByArgument {}
