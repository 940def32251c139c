import ApusConfiguration
import ArgumentParser
import Base
import Glibc
import Kubernetes
import Node
import Terminal

/// `apus import ingress`: reports unsupported features in Ingresses, which need no conversion.
enum IngressImport {
    /// The maximum file size, enough for all Ingresses of a large cluster.
    private static let sizeMax = 256 << 20

    static func isFile(_ path: String) -> Bool { type(of: path) == S_IFREG }

    private static func type(of path: String, followsLinks: Bool = true) -> mode_t? {
        var status = stat()
        return (followsLinks ? stat(path, &status) : lstat(path, &status)) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Prints the findings, and exits with 1 if an Ingress would not be fully served.
    static func run(_ paths: [String]) throws {
        guard !paths.isEmpty else { throw ValidationError("specify manifests or directories; - is standard input") }
        var review = IngressReview()
        var errors: [String] = []
        for path in paths.flatMap({ type(of: $0) == S_IFDIR ? manifests(in: $0) : [$0] }) {
            do throws(FileReadError) {
                let file = try FileContents(path: path == "-" ? "/dev/stdin" : path, sizeMax: sizeMax)
                errors += review.read(file.bytes, file: path)
            } catch {
                errors.append("\(path): error: \(error.text)")
            }
        }
        let findings = review.findings { Node.validateRegularExpression($0) }
        for finding in findings {
            Console.print(TextSanitizer.of("\(finding.name): \(finding.faults.isEmpty ? "compatible" : "differs")"))
            for fault in finding.faults {
                Console.print(TextSanitizer.of("  \(fault.isWarning ? "warning" : "error"): \(fault.textForAuthor)"))
            }
        }
        let refused = findings.count { $0.faults.contains { !$0.isWarning } }
        let same = findings.count(where: \.faults.isEmpty)
        Console.print(
            "\(findings.count) Ingresses: \(same) compatible, \(findings.count - same - refused) with warnings, "
                + "\(refused) with errors"
        )
        Console.printErrors(errors)
        if !errors.isEmpty { throw ExitStatus.badConfiguration }
        if refused > 0 { throw ExitStatus.failed }
    }

    private static func manifests(in folder: String) -> [String] {
        FileOperations.names(in: folder).sorted().filter { !$0.hasPrefix(".") }.flatMap { name in
            let path = "\(folder)/\(name)"
            // Do not follow directory symlinks, which may form a cycle.
            if type(of: path, followsLinks: false) == S_IFDIR { return manifests(in: path) }
            return [".yaml", ".yml", ".json"].contains(where: name.hasSuffix) ? [path] : []
        }
    }
}
