import ApusConfiguration
import ArgumentParser
import Base
import Glibc
import Kubernetes
import Node
import Terminal

/// `apus import ingress`: tells what Ingresses would lose, which need no conversion.
enum IngressImport {
    /// Bytes of one file: all Ingresses of a large cluster.
    private static let sizeMax = 256 << 20

    static func isFile(_ path: String) -> Bool { type(of: path) == S_IFREG }

    private static func type(of path: String, followsLinks: Bool = true) -> mode_t? {
        var status = stat()
        return (followsLinks ? stat(path, &status) : lstat(path, &status)) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Ends with 1 where an Ingress would not be served as a whole.
    static func run(_ paths: [String]) throws {
        guard !paths.isEmpty else { throw ValidationError("name manifests or folders; - is standard input") }
        var review = IngressReview()
        var errors: [String] = []
        for path in paths.flatMap({ type(of: $0) == S_IFDIR ? manifests(in: $0) : [$0] }) {
            do throws(FileFailure) {
                let file = try NamedFile(path: path == "-" ? "/dev/stdin" : path, sizeMax: sizeMax)
                errors += review.read(file.bytes, file: path)
            } catch {
                errors.append("\(path): error: \(error.text)")
            }
        }
        let findings = review.findings { Node.validateRegularExpression($0) }
        for finding in findings {
            Console.print(PlainText.of("\(finding.name): \(finding.faults.isEmpty ? "means the same" : "differs")"))
            for fault in finding.faults {
                Console.print(PlainText.of("  \(fault.isWarning ? "warning" : "error"): \(fault.textForAuthor)"))
            }
        }
        let refused = findings.count { $0.faults.contains { !$0.isWarning } }
        let same = findings.count(where: \.faults.isEmpty)
        Console.print(
            "\(findings.count) Ingresses: \(same) mean the same, \(findings.count - same - refused) with warnings, "
                + "\(refused) with errors"
        )
        Console.printErrors(errors)
        if !errors.isEmpty { throw ExitStatus.badConfiguration }
        if refused > 0 { throw ExitStatus.failed }
    }

    private static func manifests(in folder: String) -> [String] {
        FileBytes.names(in: folder).sorted().filter { !$0.hasPrefix(".") }.flatMap { name in
            let path = "\(folder)/\(name)"
            // Links to folders may lead in a circle.
            if type(of: path, followsLinks: false) == S_IFDIR { return manifests(in: path) }
            return [".yaml", ".yml", ".json"].contains(where: name.hasSuffix) ? [path] : []
        }
    }
}
