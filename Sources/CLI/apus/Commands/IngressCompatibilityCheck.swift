import ApusConfiguration
import ArgumentParser
import Base
import Glibc
import Kubernetes
import Node
import Terminal

/// `apus import ingress`: reports the features of Kubernetes Ingress manifests that Apus does not support.
///
/// Nothing is converted, since Apus reads Ingresses directly.
enum IngressCompatibilityCheck {
    /// The maximum size of a manifest file in bytes, enough for all Ingresses of a large cluster.
    private static let maxFileSize = 256 << 20
    /// The differences from ingress-nginx that are reported once rather than for each Ingress.
    private static let differencesFromIngressNginx = [
        "where routing depends on the path, backends may get a normalized path: //a/b and /x/../a/b become /a/b",
        "backends get headers with underscores or dots in their names, which nginx drops",
        "Apus does not set X-Original-Forwarded-For or X-Original-Forwarded-Host; a client's values pass through",
        "behind trusted proxies, backends get the whole X-Forwarded-For list, as with compute-full-forwarded-for",
        "for auth-url, Apus does not set X-Auth-Request-Redirect or X-Sent-From; a client's values pass through",
        "a Service behind auth-url gets the client's Host, not the host in the URL",
        "rate and connection limits are cluster-wide, and return 429 instead of 503",
        "request bodies are streamed unless proxy-request-buffering is explicitly set to 'on'",
    ]

    private static func fileType(of path: String, followsLinks: Bool = true) -> mode_t? {
        var status = stat()
        return (followsLinks ? stat(path, &status) : lstat(path, &status)) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Prints the findings, and exits with 1 if an Ingress would not be fully served or would lose a protection.
    static func run(manifestPaths paths: [String], acceptsLosses: Bool) throws {
        guard !paths.isEmpty else { throw ValidationError("specify manifests or directories; - is standard input") }
        var checker = IngressCompatibilityChecker()
        var errors: [String] = []
        for path in paths.flatMap({ fileType(of: $0) == S_IFDIR ? manifestPaths(in: $0) : [$0] }) {
            do throws(FileReadError) {
                let file = try FileContents(path: path == "-" ? "/dev/stdin" : path, maxSize: maxFileSize)
                errors += checker.addManifestsReturningErrors(file.bytes, file: path)
            } catch {
                errors.append("\(path): error: \(error.reason)")
            }
        }
        let review: IngressCompatibilityChecker.Review = checker.review { Node.regularExpressionError($0) }
        let findings: [IngressCompatibilityChecker.Finding] = review.ingresses
        for finding in review.configMaps { printFinding(finding, as: "configmap \(finding.name)") }
        for finding in findings { printFinding(finding, as: finding.name) }
        for (host, namespaces) in review.sharedHosts.sorted(by: { $0.key < $1.key }) {
            let name: String = host.isEmpty ? "(rules without a host)" : host
            Console.print(TextSanitizer.sanitize("shared host: \(name): \(namespaces.joined(separator: ", "))"))
        }
        for note in differencesFromIngressNginx where !findings.isEmpty { Console.print("note: \(note)") }
        if review.configMaps.isEmpty {
            Console.print(
                "warning: no ConfigMap of ingress-nginx was given; add it, since its keys can disable every route"
            )
        } else if review.configMaps.count > 1 {
            Console.print(
                "warning: each Ingress was checked with all of these ConfigMaps; give only that of its controller"
            )
        }
        let refused = findings.count(where: \.hasErrors)
        let same = findings.count(where: \.diagnostics.isEmpty)
        Console.print(
            "\(findings.count) Ingresses: \(same) compatible, \(findings.count - same - refused) with warnings, "
                + "\(refused) with errors"
        )
        Console.printErrors(errors)
        if !errors.isEmpty { throw ExitStatus.badConfiguration }
        if !acceptsLosses, (findings + review.configMaps).contains(where: \.losesProtection) {
            Console.printErrors(["error: a protection is lost; replace it, or pass --accept-losses to run without it"])
            throw ExitStatus.failed
        }
        if refused > 0 || review.configMaps.contains(where: \.hasErrors) { throw ExitStatus.failed }
    }

    private static func printFinding(_ finding: IngressCompatibilityChecker.Finding, as name: String) {
        Console.print(TextSanitizer.sanitize("\(name): \(finding.diagnostics.isEmpty ? "compatible" : "differs")"))
        for failure in finding.diagnostics {
            let label: String = failure.losesProtection ? "protection lost" : failure.isWarning ? "warning" : "error"
            Console.print(TextSanitizer.sanitize("  \(label): \(failure.userMessage)"))
        }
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
