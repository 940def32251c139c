package import ApusConfiguration
import FoundationEssentials

/// Checks Ingress manifests offline for features that Apus does not support.
package struct IngressCompatibilityChecker {
    package struct IngressResult: Equatable {
        /// The Ingress's `namespace/name`.
        package var name: String
        /// The Ingress's errors and warnings.
        ///
        /// Empty if it is fully supported.
        package var diagnostics: [DynamicConfigDiagnostic]
    }

    private var objects = KubernetesObjects()
    /// Skipped Ingresses, with the reason for each.
    private var skipReasonsByIngress: [String: String] = [:]
    /// The `namespace/name` of the Ingresses that name no class.
    private var classlessIngresses: Set<String> = []

    package init() {}

    /// Adds the Ingresses from a multi-document YAML or JSON file, including those in lists.
    ///
    /// - Returns: One error line per unparsable document.
    package mutating func addManifestsReturningErrors(_ bytes: [UInt8], file: String) -> [String] {
        var (errors, lines, start) = ([String](), [Substring](), 0)
        for (number, line) in (YAMLDocument.lenientlyDecodedText(of: bytes) + "\n---").split(
            separator: "\n",
            omittingEmptySubsequences: false
        )
        .enumerated() {
            guard line.hasPrefix("---") else {
                lines.append(line)
                continue
            }
            do throws(ConfigurationErrors) {
                if let document = try YAMLDocument.read(Array(lines.joined(separator: "\n").utf8), file: file) {
                    add(document)
                }
            } catch {
                errors += error.errors.prefix(1).map { "\(file):\(start + $0.location.line): error: \($0.message)" }
            }
            (lines, start) = ([], number + 1)
        }
        return errors
    }

    private mutating func add(_ document: YAMLDocument) {
        if case .list(let items)? = document["items"]?.value { for item in items { add(item) } }
        guard document["kind"]?.text == "Ingress" else { return }
        let metadata = document["metadata"]
        let key = "\(metadata?["namespace"]?.text ?? "default")/\(metadata?["name"]?.text ?? "")"
        guard document["apiVersion"]?.text == "networking.k8s.io/v1" else {
            skipReasonsByIngress[key] = "has an unsupported apiVersion; use networking.k8s.io/v1"
            return
        }
        guard let json = try? JSONEncoder().encode(EncodableManifest(document: document)),
            var ingress = try? JSONDecoder().decode(Ingress.self, from: json)
        else {
            skipReasonsByIngress[key] = "is not a valid Ingress; see kubectl explain ingress"
            return
        }
        let name =
            ingress.spec.ingressClassName ?? ingress.metadata.annotations?[IngressAnnotations.ingressClassAnnotation]
        if let name, !name.contains("nginx") {
            skipReasonsByIngress[key] = "has the class \(name), which belongs to another controller"
            return
        }
        if name == nil { classlessIngresses.insert(key) } else { classlessIngresses.remove(key) }
        // For the offline check, treat every nginx IngressClass as one that Apus serves.
        ingress.spec.ingressClassName = KubernetesSourceSettings(listenerNames: []).ingressClassName
        objects.ingresses[key] = ingress
    }

    /// Returns the errors and warnings of each Ingress, sorted by name.
    ///
    /// `checkRegex` returns the error in a PCRE2 regex, if any.
    package func findings(checkRegex: @escaping @Sendable (String) -> String?) -> [IngressResult] {
        let text = "{listeners: {web: {address: '0.0.0.0:80'}}, kubernetes: {listener: web}}"
        guard let file = try? Configuration.load(yaml: text, file: "", checkRegex: checkRegex),
            let source = file.kubernetes
        else { preconditionFailure("the minimal Kubernetes configuration is invalid") }
        var (translator, merger) = (
            IngressTranslator(source, resolvesServicesAndSecrets: false, checkRegex: checkRegex), ConfigFragmentMerger()
        )
        var outcome = TranslatedKubernetesConfig()
        let (changes, listeners) = (
            KubernetesObjectChanges(requiresFullTranslation: true),
            IngressRouteBuilder.Listener.ingressListeners(in: file)
        )
        translator.translate(objects, after: changes, for: listeners, into: &outcome)
        outcome.sortDiagnostics()
        let diagnostics =
            outcome.fragmentsAndDiagnostics.diagnostics
            + merger.merge(outcome.fragmentsAndDiagnostics.fragments, into: file, checkRegex: checkRegex).diagnostics
        let classWarnings = classlessIngresses.map { key in
            let message = "is not served without a class; set spec.ingressClassName or kubernetes.without_class"
            return DynamicConfigDiagnostic(origin: "ingress \(key)", keyPath: "", message: message, isWarning: true)
        }
        let byOrigin = Dictionary(grouping: classWarnings + diagnostics, by: \.origin)
        let served = outcome.servedIngressKeys.map {
            IngressResult(name: $0, diagnostics: byOrigin["ingress \($0)"] ?? [])
        }
        let rest = skipReasonsByIngress.map { key, reason in
            IngressResult(
                name: key,
                diagnostics: [
                    DynamicConfigDiagnostic(origin: "ingress \(key)", keyPath: "", message: reason, isWarning: true)
                ]
            )
        }
        return (served + rest).sorted { $0.name < $1.name }
    }
}

extension IngressRouteBuilder.Listener {
    static func ingressListeners(in configuration: Configuration) -> [Self] {
        configuration.listeners(of: .kubernetes).map {
            Self(
                name: $0.name,
                isSecure: $0.tls != nil,
                usesACME: $0.tls?.usesACMEForRouteHosts == true,
                verifiesClientCertificates: $0.tls?.clientCertificates != nil,
                authenticatesRequests: $0.authenticatesRequests,
                configFileRouteHosts: $0.routes.flatMap(\.match.hosts)
            )
        }
    }
}

/// Encodes a manifest as the API server would send it.
private struct EncodableManifest: Encodable {
    let document: YAMLDocument
    var encodesAsNumber = false

    func encode(to encoder: any Encoder) throws {
        var value = encoder.singleValueContainer()
        switch document.value {
        case .text(let text):
            if encodesAsNumber, let number = Int(text) { try value.encode(number) } else { try value.encode(text) }
        case .list(let elements):
            try value.encode(elements.map { Self(document: $0) })
        case .mapping(let entries):
            let nonNullEntries = entries.filter { !["", "null", "~"].contains($0.document.text ?? "-") }
            let pairs = nonNullEntries.map {
                ($0.key, Self(document: $0.document, encodesAsNumber: $0.key == "number"))
            }
            try value.encode(Dictionary(pairs) { $1 })
        }
    }
}
