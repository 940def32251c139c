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
    private static let maxFileSize = 256 << 20

    static func isFile(_ path: String) -> Bool { fileType(of: path) == S_IFREG }

    private static func fileType(of path: String, followsLinks: Bool = true) -> mode_t? {
        var status = stat()
        return (followsLinks ? stat(path, &status) : lstat(path, &status)) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Prints the findings, and exits with 1 if an Ingress would not be fully served.
    static func run(_ paths: [String]) throws {
        guard !paths.isEmpty else { throw ValidationError("specify manifests or directories; - is standard input") }
        var review = IngressReview()
        var errors: [String] = []
        for path in paths.flatMap({ fileType(of: $0) == S_IFDIR ? manifestPaths(in: $0) : [$0] }) {
            do throws(FileReadError) {
                let file = try FileContents(path: path == "-" ? "/dev/stdin" : path, maxSize: maxFileSize)
                errors += review.read(file.bytes, file: path)
            } catch {
                errors.append("\(path): error: \(error.text)")
            }
        }
        let findings = review.findings { Node.validateRegularExpression($0) }
        for finding in findings {
            Console.print(
                TextSanitizer.sanitize("\(finding.name): \(finding.diagnostics.isEmpty ? "compatible" : "differs")")
            )
            for failure in finding.diagnostics {
                Console.print(
                    TextSanitizer.sanitize("  \(failure.isWarning ? "warning" : "error"): \(failure.userMessage)")
                )
            }
        }
        let refused = findings.count { $0.diagnostics.contains { !$0.isWarning } }
        let same = findings.count(where: \.diagnostics.isEmpty)
        Console.print(
            "\(findings.count) Ingresses: \(same) compatible, \(findings.count - same - refused) with warnings, "
                + "\(refused) with errors"
        )
        Console.printErrors(errors)
        if !errors.isEmpty { throw ExitStatus.badConfiguration }
        if refused > 0 { throw ExitStatus.failed }
    }

    private static func manifestPaths(in directory: String) -> [String] {
        FileOperations.entryNames(in: directory).sorted().filter { !$0.hasPrefix(".") }.flatMap { name in
            let path = "\(directory)/\(name)"
            // Do not follow directory symlinks, which may form a cycle.
            if fileType(of: path, followsLinks: false) == S_IFDIR { return manifestPaths(in: path) }
            return [".yaml", ".yml", ".json"].contains(where: name.hasSuffix) ? [path] : []
        }
    }
}
