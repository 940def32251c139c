/// The URL of an auth or mirror service.
struct ServiceURL: Equatable {
    var isSecure: Bool
    var host: String
    var port: Int
    /// The URL's path and query string.
    var target: String

    init?(_ text: String) {
        guard
            let parts = text.wholeMatch(
                of: #/(https?|\$scheme)://([^/:?@]+?)(?::([0-9]{1,5}))?((?:[/?]|\$request_uri).*)?/#
            )
        else { return nil }
        isSecure = parts.1 != "http"
        host = parts.2.lowercased()
        port = parts.3.flatMap { Int($0) } ?? (isSecure ? 443 : 80)
        target = parts.4.map { $0.hasPrefix("?") ? "/\($0)" : String($0) } ?? "/"
    }

    /// Whether the host is a variable for the request's host.
    var usesRequestHost: Bool { ["$host", "$http_host", "$best_http_host"].contains(host) }

    /// Whether the host is in the default cluster domain.
    ///
    /// Other hosts with a label `svc` may be external.
    var isInClusterDomain: Bool {
        ["svc", "svc.cluster.local"].contains(host.split(separator: ".").dropFirst(2).joined(separator: "."))
    }

    /// The Kubernetes Service named by a host such as `login.shop.svc.cluster.local`, or nil for other hosts.
    var service: (namespace: String, name: String)? {
        let labels = host.split(separator: ".")
        return labels.count > 2 && labels[2] == "svc" ? (String(labels[1]), String(labels[0])) : nil
    }
}
