import ApusConfiguration
import Base

/// Finds the BackendTLSPolicy of a Service port, and computes the statuses of all policies.
struct BackendTLSPolicyIndex {
    /// The TLS settings that a valid policy requires.
    struct RequiredTLSSettings: Equatable, Sendable {
        var serverName: String
        var trust: InMemoryBackendTLSMaterial
    }

    private struct Policy {
        let object: GatewayObject<BackendTLSPolicy>
        var requirement: RequiredTLSSettings
        var rejection: GatewayError?
        var referenceError: GatewayError?
        /// The error if one of the policy's target Services is missing or already has an older policy.
        ///
        /// Its other targets are unaffected.
        var targetError: GatewayError?
    }

    /// A Service's `namespace/name`, and a port name or nil for all ports.
    private struct TargetServicePort: Hashable {
        var service: String
        var portName: String?
    }

    private var policies: [Policy] = []
    private var policyIndexByTarget: [TargetServicePort: Int] = [:]
    /// The Gateways that route to each Service.
    private var gatewaysByService: [String: Set<ObjectReference>] = [:]

    init(_ resolver: TLSReferenceResolver) {
        let all = resolver.objects.backendTLSPolicies.values
        for object in all.sorted(by: { $0.metadata.creationSortKey < $1.metadata.creationSortKey }) {
            var policy = Self.validate(object, resolver)
            for target in Self.targets(of: object) {
                if let older = policyIndexByTarget[target], older < policies.count {
                    let name = policies[older].object.metadata.name
                    policy.targetError = GatewayError("Conflicted", "the older policy \(name) has the same target")
                    continue
                }
                policyIndexByTarget[target] = policies.count
                let ports = resolver.objects.services[target.service]?.spec.ports ?? []
                if !ports.contains(where: { $0.isTCP && (target.portName == nil || $0.name == target.portName) }) {
                    policy.targetError = GatewayError(
                        "TargetNotFound",
                        "the Service \(target.service) has no matching TCP port"
                    )
                }
            }
            policies.append(policy)
        }
    }

    private static func targets(of object: GatewayObject<BackendTLSPolicy>) -> [TargetServicePort] {
        object.spec.targetRefs.filter { $0.refersTo(kind: "Service") }.map {
            TargetServicePort(service: "\(object.metadata.effectiveNamespace)/\($0.name)", portName: $0.sectionName)
        }
    }

    private static func validate(_ object: GatewayObject<BackendTLSPolicy>, _ resolver: TLSReferenceResolver) -> Policy
    {
        let spec = object.spec.validation ?? .init()
        let (hostname, references) = (spec.hostname ?? "", spec.caCertificateRefs ?? [])
        var trust = InMemoryBackendTLSMaterial(name: object.kindAndNamespacedName)
        trust.subjectAltNames = (spec.subjectAltNames ?? []).map { ($0.type == "URI" ? $0.uri : $0.hostname) ?? "" }
        var policy = Policy(object: object, requirement: RequiredTLSSettings(serverName: hostname, trust: trust))
        if !references.isEmpty {
            let bundle = resolver.caBundle(
                references,
                of: BackendTLSPolicy.name,
                in: object.metadata.effectiveNamespace
            )
            (policy.requirement.trust.caCertificates, policy.referenceError) = (bundle.pem, bundle.error)
            if bundle.pem.isEmpty {
                policy.rejection = bundle.error.map { GatewayError("NoValidCACertificate", $0.message) }
            }
        } else if spec.wellKnownCACertificates != "System" {
            policy.rejection = GatewayError(
                "Invalid",
                "no CA is specified: set caCertificateRefs, or wellKnownCACertificates: System"
            )
        }
        if !NameSyntax.isDomain(hostname) || IPAddress(hostname) != nil {
            policy.rejection = GatewayError("Invalid", "validation.hostname must be a DNS name")
        }
        return policy
    }

    /// The TLS settings for a Service port, or nil without a policy; throws if the policy is invalid.
    func requiredTLSSettings(ofService service: String, portName: String?) throws(GatewayError) -> RequiredTLSSettings?
    {
        let ofPort = policyIndexByTarget[TargetServicePort(service: service, portName: portName)]
        guard let index = ofPort ?? policyIndexByTarget[TargetServicePort(service: service)] else { return nil }
        let policy = policies[index]
        guard let error = policy.rejection ?? policy.referenceError else { return policy.requirement }
        let name = policy.object.metadata.namespacedName
        throw GatewayError("UnsupportedProtocol", "the BackendTLSPolicy \(name) is invalid: \(error.message)")
    }

    /// Records that a Gateway reaches a route's Services, so that their BackendTLSPolicies list it in `status.ancestors`.
    mutating func recordAncestor(_ gateway: ObjectMetadata, of route: ResolvedGatewayRoute) {
        guard !policies.isEmpty else { return }
        let ancestor = ObjectReference(
            group: GatewayAPI.group,
            kind: Gateway.name,
            namespace: gateway.namespace,
            name: gateway.name
        )
        for (reference, result) in route.backendsByReference {
            if case .failure(let error) = result, error.reason == "RefNotPermitted" { continue }
            let service = reference.namespacedName(defaultNamespace: route.metadata.effectiveNamespace)
            gatewaysByService[service, default: []].insert(ancestor)
        }
    }

    /// Adds the status and warnings of each BackendTLSPolicy to the translation result.
    func reportStatuses(controllerName: String, to result: inout GatewayTranslator.TranslationResult) {
        for policy in policies {
            let object = policy.object
            let gateways = Set(Self.targets(of: object).flatMap { gatewaysByService[$0.service] ?? [] })
            let conditions = [
                StatusCondition("Accepted", unless: policy.targetError ?? policy.rejection),
                StatusCondition("ResolvedRefs", unless: policy.referenceError),
            ]
            let ancestors = gateways.sorted {
                $0.namespacedName(defaultNamespace: "") < $1.namespacedName(defaultNamespace: "")
            }.map {
                BackendTLSPolicyStatus.Ancestor(ancestorRef: $0, controllerName: controllerName, conditions: conditions)
            }
            result.pendingAPIWrites.append(
                PendingStatusUpdate<BackendTLSPolicy>(
                    BackendTLSPolicyStatus(ancestors: ancestors),
                    of: object.metadata,
                    by: controllerName
                )
            )
            let current = object.status ?? BackendTLSPolicyStatus(ancestors: [])
            for gateway in current.gatewaysOverAncestorLimit(
                among: ancestors.map(\.ancestorRef),
                controllerName: controllerName
            ) {
                let name = gateway.namespacedName(defaultNamespace: "")
                let message =
                    "the BackendTLSPolicy \(object.metadata.namespacedName) applies to the Gateway \(name), "
                    + "but its status is full; route at most \(BackendTLSPolicyStatus.maxAncestors) Gateways to its Services"
                result.config.diagnostics += [object.kindAndNamespacedName, "gateway \(name)"].map {
                    DynamicConfigDiagnostic(origin: $0, keyPath: "", message: message, isWarning: true)
                }
            }
            if !gateways.isEmpty, object.spec.options?.isEmpty == false {
                result.config.diagnostics.append(
                    DynamicConfigDiagnostic(
                        origin: object.kindAndNamespacedName,
                        keyPath: "",
                        message: "'options' has no effect",
                        isWarning: true
                    )
                )
            }
        }
    }
}
