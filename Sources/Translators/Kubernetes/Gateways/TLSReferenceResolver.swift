import ApusConfiguration

/// Resolves the references of Gateway API objects to certificates and CAs, for one translation.
final class TLSReferenceResolver {
    /// Cached certificate and CA validation results, kept between configuration updates because parsing is slow.
    struct ValidationCache: Sendable {
        fileprivate var hostnamesByCertificate: [InMemoryCertificate: [String]?] = [:]
        fileprivate var validityByCABundle: [[UInt8]: Bool] = [:]
    }

    /// The result of resolving `caCertificateRefs`.
    struct CABundle {
        /// The valid CAs in PEM format; empty if there are none.
        var pem: [UInt8] = []
        /// The error for the first invalid CA certificate reference, if any.
        var error: GatewayError?
    }

    let objects: KubernetesObjects
    let grants: ReferenceGrantIndex
    private let validators: IngressController.Validators
    private let previousCache: ValidationCache
    private(set) var cache = ValidationCache()

    init(_ objects: KubernetesObjects, validators: IngressController.Validators, previousCache: ValidationCache) {
        (self.objects, self.validators, self.previousCache) = (objects, validators, previousCache)
        grants = ReferenceGrantIndex(objects)
    }

    /// Resolves a Gateway's certificate, whose `hosts` are the names that it covers.
    func resolveCertificate(_ reference: ObjectReference, gatewayNamespace: String, statusReasonIfInvalid: String)
        throws(GatewayError)
        -> InMemoryCertificate
    {
        guard reference.refersTo(kind: "Secret") else {
            throw GatewayError(statusReasonIfInvalid, "the certificate \(reference.name) is not a Secret")
        }
        let key = try grants.permittedTargetName(
            of: reference,
            targetKind: "Secret",
            referrerKind: Gateway.name,
            referrerNamespace: gatewayNamespace
        )
        guard var certificate = objects.secrets[key]?.certificate, let names = coveredHostnames(of: certificate) else {
            throw GatewayError(
                statusReasonIfInvalid,
                "the Secret \(key) is missing, or has no usable tls.crt and tls.key"
            )
        }
        certificate.hosts = names
        return certificate
    }

    private func coveredHostnames(of certificate: InMemoryCertificate) -> [String]? {
        if let names = cache.hostnamesByCertificate[certificate] { return names }
        let names = previousCache.hostnamesByCertificate[
            certificate,
            default: validators.certificateHostnames(certificate)
        ]
        cache.hostnamesByCertificate.updateValue(names, forKey: certificate)
        return names
    }

    /// Resolves the CA references of a Gateway or BackendTLSPolicy.
    func caBundle(_ references: [ObjectReference], of referrerKind: String, in namespace: String) -> CABundle {
        var bundle = CABundle()
        if references.isEmpty { bundle.error = GatewayError("InvalidCACertificateRef", "caCertificateRefs is empty") }
        for reference in references {
            do throws(GatewayError) {
                bundle.pem += try caCertificates(reference, of: referrerKind, in: namespace) + Array("\n".utf8)
            } catch {
                bundle.error = bundle.error ?? error
            }
        }
        return bundle
    }

    private func caCertificates(_ reference: ObjectReference, of referrerKind: String, in namespace: String)
        throws(GatewayError) -> [UInt8]
    {
        guard let kind = ["ConfigMap", "Secret"].first(where: { reference.refersTo(kind: $0) }) else {
            let reason = referrerKind == Gateway.name ? "InvalidCACertificateKind" : "InvalidKind"
            throw GatewayError(reason, "the CA \(reference.name) is neither a ConfigMap nor a Secret")
        }
        let key = try grants.permittedTargetName(
            of: reference,
            targetKind: kind,
            referrerKind: referrerKind,
            referrerNamespace: namespace
        )
        let inConfigMap = objects.caConfigMaps[key]?.data?.certificates.map { Array($0.utf8) }
        if let pem = kind == "Secret" ? objects.secrets[key]?["ca.crt"] : inConfigMap {
            let isValid =
                cache.validityByCABundle[pem] ?? previousCache.validityByCABundle[pem]
                ?? validators.isCABundleUsable(pem)
            cache.validityByCABundle[pem] = isValid
            if isValid { return pem }
        }
        throw GatewayError("InvalidCACertificateRef", "the \(kind) \(key) is missing, or has no usable ca.crt")
    }
}
