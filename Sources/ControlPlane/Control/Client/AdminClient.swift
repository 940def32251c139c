import ApusConfiguration
package import Base
package import Statistics

/// A blocking client for a node's admin API, used by the CLI.
package struct AdminClient: Sendable {
    /// The maximum response size in bytes.
    ///
    /// `/v1/pools` needs a few hundred bytes for each of possibly thousands of backends.
    private static let maxResponseSize = 16 << 20

    private let endpoint: Endpoint
    private let timeout: Duration
    private let token: String?
    private let prefersOwnerToken: Bool

    /// The `Authorization` header line including CRLF, or empty if there is no token.
    private var authorizationHeaderLine: String {
        // The owner's token is read for each request, because it changes when the node restarts.
        let token: String? = (prefersOwnerToken ? OwnerToken.read(for: endpoint) : nil) ?? self.token
        return token.map { "Authorization: Bearer \($0)\r\n" } ?? ""
    }

    /// Creates a client without connecting.
    ///
    /// - Parameters:
    ///   - endpoint: The node's admin address.
    ///   - timeout: The timeout for connecting and for each read.
    ///   - token: The bearer token, if the node requires one.
    ///   - prefersOwnerToken: Whether to send the node's ``OwnerToken`` instead, if this user can read one.
    package init(
        endpoint: Endpoint,
        timeout: Duration = .seconds(5),
        token: String? = nil,
        prefersOwnerToken: Bool = false
    ) {
        self.endpoint = endpoint
        self.timeout = timeout
        (self.token, self.prefersOwnerToken) = (token, prefersOwnerToken)
    }

    package func status() throws(AdminClientError) -> StatusReport {
        try decode(StatusReport.self, from: get("/v1/status"))
    }

    /// Fetches `/readyz`, whether or not the node is ready.
    package func readiness() throws(AdminClientError) -> ReadinessReport {
        try decode(ReadinessReport.self, from: forwardRequest(method: "GET", target: "/readyz", jsonBody: nil).body)
    }

    package func members() throws(AdminClientError) -> [MemberReport] {
        try decode(MembersDocument.self, from: get("/v1/members")).members
    }

    package func pools() throws(AdminClientError) -> [PoolReport] { try poolsAndSourceErrors().pools }

    /// Returns the pools, and the errors of configuration sources other than the main file.
    package func poolsAndSourceErrors() throws(AdminClientError) -> (
        pools: [PoolReport], sourceErrors: [ConfigurationSourceDiagnostic]
    ) {
        let document = try decode(PoolsDocument.self, from: get("/v1/pools"))
        return (document.pools, document.sourceErrors ?? [])
    }

    /// Fetches `/v1/cluster`, the state and traffic of the whole cluster.
    package func clusterOverview() throws(AdminClientError) -> ClusterOverview {
        try decode(ClusterOverview.self, from: get("/v1/cluster"))
    }

    /// Fetches `/v1/cluster` without the pools' backends.
    package func clusterSummary() throws(AdminClientError) -> ClusterOverview {
        try read(ClusterOverview.self, at: "/v1/cluster?pool=")
    }

    /// Fetches what needs attention in the cluster.
    package func problems() throws(AdminClientError) -> [ClusterProblem] {
        try clusterSummary().problems ?? []
    }

    /// Fetches the current state of a backend on each member.
    package func status(ofBackend backend: String, inPool pool: String) throws(AdminClientError) -> BackendStatus {
        try read(BackendStatus.self, at: BackendAdminAPIPath(pool: pool, backend: backend).encodedPath)
    }

    /// Sets or clears a backend's weight or drain override.
    ///
    /// - Parameter command: The change. The node validates the names.
    /// - Returns: The backend's new state on the node, and whether the override was persisted.
    /// - Throws: ``AdminClientError``.
    package func send(_ command: BackendOverrideCommand) throws(AdminClientError) -> BackendOverrideResponse {
        let path = BackendAdminAPIPath(pool: command.pool, backend: command.backend).encodedPath
        return try decode(BackendOverrideResponse.self, from: put(path, AdminCommandBodyCodec.encode(command)))
    }

    /// Drains or undrains the node and returns its new status.
    package func setNodeDrain(_ isDraining: Bool, isHostWide: Bool = false) throws(AdminClientError) -> StatusReport {
        try decode(
            StatusReport.self,
            from: put("/v1/node", AdminCommandBodyCodec.encode(drain: isDraining, isHostWide: isHostWide))
        )
    }

    /// Removes a dead or departed member from the cluster's member list.
    package func forgetMember(_ name: String) throws(AdminClientError) {
        _ = try successBody(
            of: sendRequest(method: "DELETE", path: MemberAdminAPIPath.encodedPath(forMember: name), json: "{}")
        )
    }

    /// Fetches `/v1/additions`, the backends that operators added to or removed from pools.
    package func backendListOverrides() throws(AdminClientError) -> [BackendListOverrideReport] {
        try decode(BackendListOverridesDocument.self, from: get("/v1/additions")).overrides
    }

    /// Fetches `/v1/decisions`, the active backend overrides.
    package func overrides() throws(AdminClientError) -> [BackendOverrideReport] {
        try decode(BackendOverridesDocument.self, from: get("/v1/decisions")).overrides
    }

    /// Removes all overrides of a backend.
    @discardableResult
    package func removeOverrides(pool: String, backend: String) throws(AdminClientError) -> BackendOverridesDocument {
        let body = BackendOverrideAdminRoutes.encodeRequestBody(pool: pool, backend: backend)
        return try decode(
            BackendOverridesDocument.self,
            from: self.successBody(of: sendRequest(method: "DELETE", path: "/v1/decisions", json: body))
        )
    }

    /// Makes the node order a new ACME certificate for a domain name.
    package func renewCertificate(_ name: String) throws(AdminClientError) {
        _ = try successBody(
            of: sendRequest(
                method: "POST",
                path: RenewalPath.encodedPath(forDomain: name),
                json: "{}"
            )
        )
    }

    /// Adds a backend to a pool, or removes one.
    ///
    /// - Parameter command: The change. The node validates the names.
    /// - Returns: The resulting override, and whether it was persisted.
    /// - Throws: ``AdminClientError``.
    package func send(_ command: AddRemoveBackendCommand) throws(AdminClientError) -> AddRemoveBackendResponse {
        let body = AddRemoveBackendBodyCodec.encode(command)
        let response =
            switch command.change {
            case .add:
                try sendRequest(
                    method: "POST",
                    path: PoolBackendsAdminAPIPath.encodedPath(forPool: command.pool),
                    json: body
                )
            case .remove:
                try sendRequest(
                    method: "DELETE",
                    path: BackendAdminAPIPath(pool: command.pool, backend: command.backend).encodedPath,
                    json: body
                )
            }
        return try decode(AddRemoveBackendResponse.self, from: self.successBody(of: response))
    }

    /// Runs a connectivity check between all members, which takes a few seconds.
    ///
    /// - Returns: The raw JSON and the decoded report.
    /// - Throws: ``AdminClientError``, with `rejected` if the node is not in a cluster.
    package func checkConnectivity() throws(AdminClientError) -> (json: [UInt8], report: ConnectivityReport) {
        let json = try successBody(of: sendRequest(method: "POST", path: "/v1/members/check", json: "{}"))
        return (json, try decode(ConnectivityReport.self, from: json))
    }

    /// Compares the members' configurations, and returns the response both raw and decoded.
    package func diff() throws(AdminClientError) -> (json: [UInt8], report: ConfigurationDiff) {
        let json: [UInt8] = try get("/v1/diff")
        return (json, try decode(ConfigurationDiff.self, from: json))
    }

    package enum ReloadResponse: Sendable, Equatable {
        /// The configuration was applied.
        ///
        /// Carries the node's new status.
        case applied(StatusReport)
        /// The configuration was rejected or only partly applied, with one reason per line.
        case rejected([String])
    }

    /// Makes the node reload its configuration file.
    ///
    /// - Returns: The result of the reload.
    /// - Throws: ``AdminClientError``, with `rejected` if the node cannot reload now.
    package func reload() throws(AdminClientError) -> ReloadResponse {
        let response = try sendRequest(method: "POST", path: "/v1/reload", json: "{}")
        if response.status == 422,
            let document = try? JSONDocumentCodec.decode(ErrorDocument.self, from: response.body),
            let reasons = document.error.reasons
        {
            return .rejected(reasons)
        }
        return .applied(try decode(StatusReport.self, from: successBody(of: response)))
    }

    /// Sends a GET request and returns the response body.
    ///
    /// Throws unless the status is 200.
    package func get(_ path: String) throws(AdminClientError) -> [UInt8] {
        try successBody(of: forwardRequest(method: "GET", target: path, jsonBody: nil))
    }

    /// Sends a PUT request with a JSON body and returns the response body.
    ///
    /// Throws unless the status is 200.
    package func put(_ path: String, _ json: String) throws(AdminClientError) -> [UInt8] {
        try successBody(of: sendRequest(method: "PUT", path: path, json: json))
    }

    /// Fetches and decodes the JSON document at a path.
    package func read<Value: Decodable>(_ type: Value.Type, at path: String) throws(AdminClientError) -> Value {
        try decode(type, from: get(path))
    }

    /// Sends a command and decodes the response.
    func send<Value: Decodable>(_ method: String, _ path: String, _ command: some Encodable) throws(AdminClientError)
        -> Value
    {
        // Commands contain only strings and integers, so encoding cannot fail.
        let json = String(decoding: (try? JSONDocumentCodec.encode(command)) ?? [], as: UTF8.self)
        return try decode(Value.self, from: successBody(of: sendRequest(method: method, path: path, json: json)))
    }

    /// Forwards a request to the node.
    ///
    /// - Parameters:
    ///   - method: The HTTP method.
    ///   - target: The percent-encoded path and query.
    ///   - jsonBody: The request body, if any.
    /// - Returns: The unmodified response, whatever its status.
    /// - Throws: ``AdminClientError`` if no response arrives.
    func forwardRequest(method: String, target: String, jsonBody: String?) throws(AdminClientError) -> AdminResponse {
        if let jsonBody { return try sendRequest(method: method, path: target, json: jsonBody) }
        return try sendRequest(
            "\(method) \(target) HTTP/1.1\r\nHost: apus\r\n\(authorizationHeaderLine)Accept: */*\r\nConnection: close\r\n\r\n"
        )
    }

    private func sendRequest(
        method: String,
        path: String,
        json: String
    ) throws(AdminClientError) -> AdminResponse {
        try sendRequest(
            "\(method) \(path) HTTP/1.1\r\nHost: apus\r\n\(authorizationHeaderLine)Accept: */*\r\n"
                + "Content-Type: application/json\r\nContent-Length: \(json.utf8.count)\r\nConnection: close\r\n\r\n\(json)"
        )
    }

    private func sendRequest(_ request: String) throws(AdminClientError) -> AdminResponse {
        do {
            let socket = try BlockingSocket(to: endpoint, timeout: timeout)
            try socket.send(Array(request.utf8))
            var bytes: [UInt8] = []
            while true {
                let more = try socket.receive()
                guard !more.isEmpty else { break }
                bytes += more
                guard bytes.count <= Self.maxResponseSize else {
                    throw invalidResponseError("the response is too large")
                }
            }
            return try AdminResponse(bytes)
        } catch let failure as BlockingSocket.Failure {
            throw .unreachable(address: endpoint.text, reason: failure.message)
        } catch let failure as AdminResponse.Failure {
            throw invalidResponseError(failure.message)
        } catch let error as AdminClientError {
            throw error
        } catch {
            throw invalidResponseError("\(error)")
        }
    }

    private func successBody(of response: AdminResponse) throws(AdminClientError) -> [UInt8] {
        guard response.status == 200 else {
            let document = try? JSONDocumentCodec.decode(ErrorDocument.self, from: response.body)
            let message =
                document?.error.message ?? "not an admin API response; check that --admin is the admin address"
            throw .rejected(status: response.status, message: message)
        }
        return response.body
    }

    private func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws(AdminClientError) -> Value {
        do {
            return try JSONDocumentCodec.decode(type, from: bytes)
        } catch {
            throw invalidResponseError("unexpected JSON structure")
        }
    }

    func invalidResponseError(_ reason: String) -> AdminClientError {
        .invalidResponse(address: endpoint.text, reason: reason)
    }
}
