package import ApusConfiguration
import Base
import ConfigurationReader
import FoundationEssentials

/// Checks Ingress manifests offline, by translating them as a node with the chart's default settings would.
package struct IngressCompatibilityChecker {
    package struct Finding: Equatable {
        /// The object's `namespace/name`.
        package var name: String
        /// The object's errors and warnings.
        ///
        /// Empty if it is fully supported.
        package var diagnostics: [DynamicConfigDiagnostic]

        package var hasErrors: Bool { diagnostics.contains { !$0.isWarning } }
        package var losesProtection: Bool { diagnostics.contains(where: \.losesProtection) }
    }

    /// The findings, each sorted by name.
    package struct Review {
        package var ingresses: [Finding]
        /// The ConfigMaps that configure ingress-nginx.
        package var configMaps: [Finding]
        /// The sorted namespaces of each host that several use; the empty host stands for rules without one.
        package var sharedHosts: [String: [String]]
    }

    private var objects = KubernetesObjects()
    /// Unreadable Ingresses, with the reason for each.
    private var skipReasonsByIngress: [String: String] = [:]

    package init() {}

    /// Adds the Ingresses, IngressClasses and ConfigMaps of a multi-document YAML or JSON file, including those in lists.
    ///
    /// - Returns: One error line per unparsable document.
    package mutating func addManifestsReturningErrors(_ bytes: [UInt8], file: String) -> [String] {
        guard let text = TextFile(bytes)?.lossyText else { return ["\(file):1: error: \(TextFile.encodingError)"] }
        var (errors, lines, start) = ([String](), [Substring](), 0)
        for (number, line) in (text + "---").split(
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
                    errors += add(document).map { "\(file):\(start + 1): error: \($0)" }
                }
            } catch {
                errors += error.errors.prefix(1).map { "\(file):\(start + $0.location.line): error: \($0.message)" }
            }
            (lines, start) = ([], number + 1)
        }
        return errors
    }

    /// Adds an object or a list, and returns an error for each invalid IngressClass and ConfigMap.
    private mutating func add(_ document: YAMLDocument) -> [String] {
        if case .list(let items)? = document["items"]?.value { return items.flatMap { add($0) } }
        let name: String = document["metadata"]?["name"]?.text ?? ""
        let key: String = "\(document["metadata"]?["namespace"]?.text ?? "default")/\(name)"
        switch document["kind"]?.text {
        case "Ingress" where document["apiVersion"]?.text != "networking.k8s.io/v1":
            skipReasonsByIngress[key] = "has an unsupported apiVersion; use networking.k8s.io/v1"
        case "Ingress":
            objects.ingresses[key] = Self.decode(document)
            skipReasonsByIngress[key] =
                objects.ingresses[key] == nil ? "is not a valid Ingress; see kubectl explain ingress" : nil
        case "IngressClass":
            objects.ingressClasses[name] = Self.decode(document)
            if objects.ingressClasses[name] == nil { return ["the IngressClass \(name) is invalid"] }
        case "ConfigMap":
            objects.configMaps[key] = Self.decode(document)
            objects.configMaps[key]?.metadata.namespace = String(key.dropLast(name.count + 1))
            if objects.configMaps[key] == nil { return ["the ConfigMap \(key) is invalid"] }
        default: break
        }
        return []
    }

    private static func decode<Object: Decodable>(_ document: YAMLDocument) -> Object? {
        try? JSONDecoder().decode(Object.self, from: JSONEncoder().encode(EncodableManifest(document: document)))
    }

    /// The `namespace/name` of the ConfigMaps that configure ingress-nginx, judging by their keys and names.
    private var controllerConfigMapKeys: [String] {
        objects.configMaps.filter { _, map in
            let keys: [String] = Array((map.data ?? [:]).keys)
            let isLikely: Bool = map.metadata.name.contains(#/nginx(.*-controller|-configuration)?$/#)
            // Keys with dots are file names.
            return keys.contains(where: IngressDefaults.isControllerKey)
                || isLikely && !keys.contains { $0.contains(".") }
        }
        .keys.sorted()
    }

    /// Returns the errors and warnings of each object.
    ///
    /// If there are several ConfigMaps, each Ingress is checked with all of them. `checkRegex` returns the error in a
    /// PCRE2 regex, if any.
    package func review(checkRegex: @escaping @Sendable (String) -> String?) -> Review {
        let listeners: String = "{http: {address: '[::]:8080'}, https: {address: '[::]:8443', tls: {}}}"
        let text: String = "{listeners: \(listeners), kubernetes: {listener: [http, https]}}"
        guard let file = try? Configuration.load(yaml: text, file: "", checkRegex: checkRegex),
            var source = file.kubernetes
        else { preconditionFailure("the minimal Kubernetes configuration is invalid") }
        var served: KubernetesObjects = objects
        var warnings: [String: String] = skipReasonsByIngress
        served.ingressClasses = [:]
        for (key, ingress) in objects.ingresses {
            served.ingresses[key]?.spec.ingressClassName = source.ingressClassName
            guard !source.serves(ingress, in: objects) else { continue }
            let (warning, isForeign): (String, Bool) = classWarning(for: ingress, source)
            warnings[key] = warning
            if isForeign { served.ingresses[key] = nil }
        }
        var diagnostics: [DynamicConfigDiagnostic] = warnings.map {
            DynamicConfigDiagnostic(origin: "ingress \($0)", keyPath: "", message: $1, isWarning: true)
        }
        let configMapKeys: [String] = controllerConfigMapKeys
        for key in configMapKeys.isEmpty ? [nil] : configMapKeys.map(Optional.some) {
            source.configMap = key
            diagnostics += Self.diagnostics(of: served, in: file, source: source, checkRegex: checkRegex)
        }
        // The same error may be found for each listener and ConfigMap.
        var seen: Set<[String]> = []
        let byOrigin: [String: [DynamicConfigDiagnostic]] = Dictionary(
            grouping: diagnostics.filter { seen.insert([$0.origin, $0.userMessage]).inserted },
            by: \.origin
        )
        return Review(
            ingresses: Set(objects.ingresses.keys).union(warnings.keys).sorted().map {
                Finding(name: $0, diagnostics: byOrigin["ingress \($0)"] ?? [])
            },
            configMaps: configMapKeys.map { Finding(name: $0, diagnostics: byOrigin["configmap \($0)"] ?? []) },
            sharedHosts: Self.sharedHosts(of: served.ingresses.values.map(ManagedIngress.init))
        )
    }

    private static func sharedHosts(of ingresses: [ManagedIngress]) -> [String: [String]] {
        var namespaces: [String: Set<String>] = [:]
        for ingress in ingresses where !ingress.isCanary {
            for host in ingress.allHosts where !ingress.onlySolvesChallenges(on: host) {
                namespaces[host, default: []].insert(ingress.namespace)
            }
        }
        return namespaces.compactMapValues { $0.count > 1 ? $0.sorted() : nil }
    }

    /// Translates and merges the objects with the code that a node runs.
    private static func diagnostics(
        of objects: KubernetesObjects,
        in file: Configuration,
        source: KubernetesSourceSettings,
        checkRegex: @escaping @Sendable (String) -> String?
    ) -> [DynamicConfigDiagnostic] {
        var translator = IngressTranslator(source, resolvesServicesAndSecrets: false, checkRegex: checkRegex)
        var (outcome, merger) = (TranslatedKubernetesConfig(), ConfigFragmentMerger())
        translator.translate(
            objects,
            after: KubernetesObjectChanges(requiresFullTranslation: true),
            for: IngressRouteBuilder.Listener.ingressListeners(in: file),
            into: &outcome
        )
        outcome.sortDiagnostics()
        let state: DynamicConfigSourceState = outcome.fragmentsAndDiagnostics
        return state.diagnostics + merger.merge(state.fragments, into: file, checkRegex: checkRegex).diagnostics
    }

    /// Says why a node does not serve an Ingress by default, and whether its class is known to be another product's.
    private func classWarning(for ingress: Ingress, _ source: KubernetesSourceSettings) -> (String, isForeign: Bool) {
        let annotated: String? = ingress.metadata.annotations?[IngressAnnotations.ingressClassAnnotation]
        guard let name = ingress.spec.ingressClassName ?? annotated else {
            return ("is not served without a class; set spec.ingressClassName or kubernetes.without_class", false)
        }
        let controller: String? = objects.ingressClasses[name].map { $0.spec.controller ?? "" }
        if let controller, !controller.contains("nginx") || controller.hasPrefix("nginx.org/") {
            return ("has the class \(name), which belongs to another controller", true)
        }
        guard ingress.spec.ingressClassName != nil, controller != source.controllerName else {
            return ("has the class \(name), so it is served only if kubernetes.class names that class", false)
        }
        guard let controller else {
            let remedy: String = "add the IngressClass to the input, or name the class in kubernetes.class"
            return ("has the class \(name), which may belong to another controller; \(remedy)", false)
        }
        return ("has the class \(name), so it is served only if kubernetes.controller is \(controller)", false)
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
