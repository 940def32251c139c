package import ApusConfiguration
import FoundationEssentials

/// Tells what Ingresses in manifests would lose under Apus, before any server is asked.
package struct IngressReview {
    package struct Finding: Equatable {
        /// `NAMESPACE/NAME`.
        package var name: String
        /// Empty where it means the same.
        package var faults: [PartFault]
    }

    private var objects = KnownObjects()
    /// Ingresses that are not looked at, each with the reason.
    private var others: [String: String] = [:]

    package init() {}

    /// Adds the Ingresses of a file of YAML or JSON with any number of documents; lists are looked into.
    ///
    /// - Returns: Why documents cannot be read, each in one line.
    package mutating func read(_ bytes: [UInt8], file: String) -> [String] {
        var (errors, lines, start) = ([String](), [Substring](), 0)
        for (number, line) in (Document.text(of: bytes) + "\n---").split(
            separator: "\n",
            omittingEmptySubsequences: false
        )
        .enumerated() {
            guard line.hasPrefix("---") else {
                lines.append(line)
                continue
            }
            do throws(ConfigurationErrors) {
                if let document = try Document.read(Array(lines.joined(separator: "\n").utf8), file: file) {
                    add(document)
                }
            } catch {
                errors += error.errors.prefix(1).map { "\(file):\(start + $0.location.line): error: \($0.message)" }
            }
            (lines, start) = ([], number + 1)
        }
        return errors
    }

    private mutating func add(_ document: Document) {
        if case .list(let items)? = document["items"]?.value { for item in items { add(item) } }
        guard document["kind"]?.text == "Ingress" else { return }
        let metadata = document["metadata"]
        let key = "\(metadata?["namespace"]?.text ?? "default")/\(metadata?["name"]?.text ?? "")"
        guard document["apiVersion"]?.text == "networking.k8s.io/v1" else {
            others[key] = "has a version that API servers refuse; write it for networking.k8s.io/v1"
            return
        }
        guard let json = try? JSONEncoder().encode(Manifest(document: document)),
            var ingress = try? JSONDecoder().decode(Ingress.self, from: json)
        else {
            others[key] = "is no Ingress that an API server would accept; see kubectl explain ingress"
            return
        }
        let name = ingress.spec.ingressClassName ?? ingress.metadata.annotations?[IngressAnnotations.classKey]
        if let name, !name.contains("nginx") {
            others[key] = "is of the class \(name), and stays with the controller of that"
            return
        }
        // Which of nginx's classes it has is the operator's business.
        ingress.spec.ingressClassName = KubernetesSource(listeners: []).className
        objects.ingresses[key] = ingress
    }

    /// One for each Ingress, by their names.
    ///
    /// `checkRegex`: Gives what is wrong with a PCRE2 expression.
    package func findings(checkRegex: @escaping @Sendable (String) -> String?) -> [Finding] {
        let text = "{listeners: {web: {address: '0.0.0.0:80'}}, kubernetes: {listener: web}}"
        guard let file = try? Configuration.load(yaml: text, file: "", checkRegex: checkRegex),
            let source = file.kubernetes
        else { preconditionFailure("the least configuration for Kubernetes is refused") }
        var (translator, merger) = (IngressTranslator(source, knowsAll: false, checkRegex: checkRegex), PartMerger())
        var outcome = Translation()
        let (changes, listeners) = (ObjectChanges(concernAll: true), IngressSite.Listener.all(of: file))
        translator.translate(objects, after: changes, for: listeners, into: &outcome)
        outcome.finish()
        let faults = outcome.state.faults + merger.join(outcome.state.parts, to: file, checkRegex: checkRegex).faults
        let byOrigin = Dictionary(grouping: faults, by: \.origin)
        let served = outcome.served.map { Finding(name: $0, faults: byOrigin["ingress \($0)"] ?? []) }
        let rest = others.map { key, reason in
            Finding(
                name: key,
                faults: [PartFault(origin: "ingress \(key)", path: "", message: reason, isWarning: true)]
            )
        }
        return (served + rest).sorted { $0.name < $1.name }
    }
}

extension IngressSite.Listener {
    static func all(of file: Configuration) -> [Self] {
        file.listeners(of: .kubernetes).map {
            Self(name: $0.name, isSecure: $0.tls != nil, ordersCertificates: $0.tls?.followsRoutes == true)
        }
    }
}

/// A document of a manifest as the API server would send it.
private struct Manifest: Encodable {
    let document: Document
    var isNumber = false

    func encode(to encoder: any Encoder) throws {
        var value = encoder.singleValueContainer()
        switch document.value {
        case .text(let text):
            if isNumber, let number = Int(text) { try value.encode(number) } else { try value.encode(text) }
        case .list(let elements):
            try value.encode(elements.map { Self(document: $0) })
        case .mapping(let entries):
            let given = entries.filter { !["", "null", "~"].contains($0.document.text ?? "-") }
            let pairs = given.map { ($0.key, Self(document: $0.document, isNumber: $0.key == "number")) }
            try value.encode(Dictionary(pairs) { $1 })
        }
    }
}
