package import Base

/// The `kubernetes` section: an API server whose Ingresses add pools, routes and certificates.
package struct KubernetesSourceSettings: Sendable, Equatable {
    /// The values of `exclusive_hosts`, which reserves each host for one namespace.
    package enum HostExclusivity: Sendable {
        /// `false`: any namespace may add paths to a host, as in ingress-nginx.
        case shared
        /// The default: other namespaces may add only ACME solver paths.
        case exceptSolvers
        /// `true`: other namespaces may add nothing, and a wildcard also reserves the hosts that it covers.
        case strict
    }

    /// Where Kubernetes mounts the token, CA certificate and namespace of a pod's service account.
    package static let serviceAccountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount"

    /// The listeners that get the routes of all Ingresses.
    package var listenerNames: [String]
    /// The API server's URL, without a path; nil, the default, takes it from the pod's environment variables.
    package var apiServerURL: String?
    /// The bearer token file, reread for each API request because Kubernetes rotates the token.
    package var tokenFile = serviceAccountDirectory + "/token"
    /// The PEM file of CAs that verify the API server's certificate.
    package var caFile = serviceAccountDirectory + "/ca.crt"
    /// The name of the Ingress class to serve.
    ///
    /// It is compared with an Ingress's legacy class annotation, or with its `ingressClassName` if no such IngressClass
    /// exists.
    package var ingressClassName = "nginx"
    /// `spec.controller` of the IngressClasses that are served.
    package var controllerName = "k8s.io/ingress-nginx"
    /// Whether Ingresses that name no class are served; default false, as in ingress-nginx.
    package var servesIngressesWithoutClass = false
    /// A label selector for the namespaces to serve; nil, the default, for all.
    package var namespaceSelector: String?
    package var hostExclusivity: HostExclusivity = .exceptSolvers
    /// The external hosts that Ingresses may use in ExternalName Services and in auth or mirror URLs; none by default.
    package var allowedExternalHosts: [Route.Host] = []
    /// `NAMESPACE/NAME` of a ConfigMap with global settings in ingress-nginx's format.
    package var configMap: String?
    /// `NAMESPACE/NAME` of the Secret with the default certificate.
    package var defaultCertificateSecret: String?
    /// `NAMESPACE/NAME` of the Service whose addresses are written to the status of Ingresses.
    package var publishedService: String?
    /// Fixed addresses or host names to write to the Ingress status, as an alternative to ``publishedService``.
    package var publishedAddresses: [String] = []
    /// Gateway API settings; nil, the default, disables Gateway API support.
    @Boxed package var gateways: GatewaySettings?

    package init(listenerNames: [String]) { self.listenerNames = listenerNames }

    /// Whether a host matches ``allowedExternalHosts``.
    package func allowsExternalHost(_ host: String) -> Bool {
        allowedExternalHosts.contains { pattern in
            switch pattern {
            case .exact(let name): name == host
            case .wildcard(let suffix): host.hasSuffix("." + suffix)
            }
        }
    }
}
