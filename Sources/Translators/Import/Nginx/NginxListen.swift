/// A parsed `listen` directive.
struct NginxListen {

    /// The address in Apus syntax.
    var address: String
    /// The port, or nil for a Unix socket.
    var port: Int?
    var usesTLS = false
    var isDefaultServer = false
    /// Whether connections begin with a PROXY protocol header.
    var usesProxyProtocol = false
    var isUDP = false
    /// Whether IPv4 clients can connect.
    var acceptsIPv4 = true

    /// Parses the address and options of a `listen` directive.
    init(_ directive: NginxDirective) {
        let options = directive.arguments.dropFirst()
        usesTLS = options.contains("ssl")
        isDefaultServer = options.contains("default_server") || options.contains("default")
        usesProxyProtocol = options.contains("proxy_protocol")
        isUDP = options.contains("udp")
        (address, port) = Self.parseAddress(directive.firstArgument)
        acceptsIPv4 = !address.hasPrefix("[") || options.contains("ipv6only=off")
    }

    /// Creates the default for a `server` without a `listen` directive: port 80.
    init() { (address, port) = Self.parseAddress("80") }

    private static func parseAddress(_ text: String) -> (address: String, port: Int?) {
        if text.hasPrefix("unix:") { return (text, nil) }
        var host = ""
        var number = text
        if let colon = text.lastIndex(of: ":"), !text.hasSuffix("]") {
            host = String(text[..<colon])
            number = String(text[text.index(after: colon)...])
        } else if Int(text) == nil, !text.hasPrefix("$") {
            (host, number) = (text, "80")
        }
        let names = ["": "0.0.0.0", "*": "0.0.0.0", "localhost": "127.0.0.1", "[::0]": "[::]"]
        // The port may be an environment variable, as in the nginx configuration templates of container images.
        let written = number.hasPrefix("$") ? "${env:\(number.filter { !"${}".contains($0) })|8080}" : number
        return ("\(names[host] ?? host):\(written)", Int(number) ?? 8080)
    }

    var listenerName: String {
        guard let port else { return "unix" }
        let kind = isUDP ? "udp" : usesTLS ? "https" : "http"
        return port == 80 && kind == "http" || port == 443 && kind == "https" ? kind : "\(kind)-\(port)"
    }
}
