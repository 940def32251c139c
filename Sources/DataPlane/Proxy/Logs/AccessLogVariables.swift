import ApusConfiguration
import Routing

/// The variables of an access log template with their indices, by the time at which they are captured.
struct AccessLogVariables: Sendable {
    /// A value that is known when a line begins.
    enum ConnectionValue: Sendable { case time, commonLogTime, unixTime, listener, nodeName, client, tlsVersion }

    /// A value from the request head, or from the start of a TCP stream.
    enum RequestValue: Sendable {
        case method, target, version, requestLine, userAgent, referer, serverName
        /// A header as the backend sees it.
        case header(RequestHeaderLookup)
        case clientHeader(Header)
        case other(Template.Variable)
    }

    /// A header whose lines are logged as they are in a head.
    struct Header: Sendable {
        private static let urlNames: Set<String> = ["location", "content-location", "refresh", "referer"]

        /// The lowercase name.
        let name: [UInt8]
        let isURL: Bool

        init(_ name: String) { (self.name, self.isURL) = (Array(name.utf8), Self.urlNames.contains(name)) }
    }

    private(set) var connection: [(index: Int, value: ConnectionValue)] = []
    private(set) var request: [(index: Int, value: RequestValue)] = []
    private(set) var backendHeaders: [(index: Int, header: Header)] = []
    private(set) var responseHeaders: [(index: Int, header: Header)] = []
    private(set) var result: [(index: Int, value: Template.LogVariable)] = []

    /// Whether a value depends on the head of the response.
    var needsResponseHead: Bool {
        !self.backendHeaders.isEmpty || !self.responseHeaders.isEmpty
            || self.result.contains { $0.value == .bodyBytesOut }
    }

    mutating func add(_ part: Template.Part, at index: Int) {
        switch part {
        case .text: break
        case .logged(.time, _): self.connection.append((index, .time))
        case .logged(.commonLogTime, _): self.connection.append((index, .commonLogTime))
        case .value(.unixTime, _): self.connection.append((index, .unixTime))
        case .logged(.listener, _): self.connection.append((index, .listener))
        case .value(.nodeName, _): self.connection.append((index, .nodeName))
        case .logged(.client, _), .value(.clientAddress, _): self.connection.append((index, .client))
        case .logged(.tlsVersion, _), .value(.tlsVersion, _): self.connection.append((index, .tlsVersion))
        case .logged(.method, _): self.request.append((index, .method))
        case .logged(.target, _): self.request.append((index, .target))
        case .logged(.protocol, _): self.request.append((index, .version))
        case .logged(.request, _): self.request.append((index, .requestLine))
        case .logged(.userAgent, _): self.request.append((index, .userAgent))
        case .logged(.referer, _), .value(.header("referer"), _): self.request.append((index, .referer))
        case .logged(.serverName, _): self.request.append((index, .serverName))
        case .value(.header(let name), _): self.request.append((index, .header(RequestHeaderLookup(name))))
        case .value(let variable, _): self.request.append((index, .other(variable)))
        case .logged(let variable, _): self.result.append((index, variable))
        case .loggedHeader(let header, _):
            switch header.source {
            case .client: self.request.append((index, .clientHeader(Header(header.name))))
            case .backend: self.backendHeaders.append((index, Header(header.name)))
            case .response: self.responseHeaders.append((index, Header(header.name)))
            }
        }
    }
}
