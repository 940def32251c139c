/// The URL of an auth or mirror service.
struct ServiceURL: Equatable {
    var isHTTPS: Bool
    var host: String
    var port: Int
    /// The URL's path and query string.
    var pathAndQuery: String

    init?(_ text: String) {
        guard
            let parts = text.wholeMatch(
                of: #/(https?|\$scheme)://([^/:?@]+?)(?::([0-9]{1,5}))?((?:[/?]|\$request_uri).*)?/#
            )
        else { return nil }
        isHTTPS = parts.1 != "http"
        host = parts.2.lowercased()
        port = parts.3.flatMap { Int($0) } ?? (isHTTPS ? 443 : 80)
        pathAndQuery = parts.4.map { $0.hasPrefix("?") ? "/\($0)" : String($0) } ?? "/"
    }

    /// Whether the URL's host is an nginx variable, such as `$host`, that expands to the requested hostname.
    var usesRequestHost: Bool { ["$host", "$http_host", "$best_http_host"].contains(host) }

    /// Whether the host is in the default Kubernetes cluster domain.
    ///
    /// Other hostnames that contain `.svc` may be external.
    var isInClusterDomain: Bool {
        ["svc", "svc.cluster.local"].contains(host.split(separator: ".").dropFirst(2).joined(separator: "."))
    }

    /// The Kubernetes Service named by a host such as `login.shop.svc.cluster.local`, or nil for other hosts.
    var service: (namespace: String, name: String)? {
        let labels = host.split(separator: ".")
        return labels.count > 2 && labels[2] == "svc" ? (String(labels[1]), String(labels[0])) : nil
    }

    /// The Service port that the URL names, or nil if its host is not a Service.
    var servicePort: ServicePort? {
        guard let service else { return nil }
        let key = "\(service.namespace)/\(service.name)"
        return ServicePort(serviceKey: key, port: .init(number: port), isFromAuthOrMirrorURL: true)
    }
}
