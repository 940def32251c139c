package import ApusConfiguration
package import Statistics

/// Sends requests to a running node's admin API, and blocks its thread meanwhile; for the commands of `apus`.
package struct AdminClient: Sendable {
    /// Most bytes of an answer: `/v1/pools` of thousands of backends is a few hundred bytes each.
    private static let answerSizeMax = 16 << 20

    private let endpoint: Endpoint
    private let timeout: Duration
    /// The header field with the token, and its end of line; empty without a token.
    private let authorization: String

    /// Describes where to ask.
    ///
    /// - Parameters:
    ///   - endpoint: The node's admin address.
    ///   - timeout: For the connection, and for each wait in the answer.
    ///   - token: The token, if the node asks for one.
    package init(endpoint: Endpoint, timeout: Duration = .seconds(5), token: String? = nil) {
        self.endpoint = endpoint
        self.timeout = timeout
        self.authorization = token.map { "Authorization: Bearer \($0)\r\n" } ?? ""
    }

    package func status() throws(AdminClientError) -> StatusReport {
        try decode(StatusReport.self, from: get("/v1/status"))
    }

    package func members() throws(AdminClientError) -> [MemberReport] {
        try decode(MembersDocument.self, from: get("/v1/members")).members
    }

    package func pools() throws(AdminClientError) -> [PoolReport] { try poolsWithFaults().pools }

    /// The same with what is wrong with what others than the configuration file add.
    package func poolsWithFaults() throws(AdminClientError) -> (pools: [PoolReport], faults: [OriginFault]) {
        let document = try decode(PoolsDocument.self, from: get("/v1/pools"))
        return (document.pools, document.faults ?? [])
    }

    /// `/v1/cluster`, read: the whole cluster with its traffic.
    package func cluster() throws(AdminClientError) -> Overview {
        try decode(Overview.self, from: get("/v1/cluster"))
    }

    /// Sends a command about a backend.
    ///
    /// - Parameter command: What to do; names need not exist.
    /// - Returns: The backend as it is on the asked node afterwards, and whether the decision outlives that node's process.
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func send(_ command: BackendCommand) throws(AdminClientError) -> CommandedBackend {
        let path = BackendPath(pool: command.pool, backend: command.backend).text
        return try decode(CommandedBackend.self, from: put(path, CommandBody.bytes(command)))
    }

    /// Drains the node, or takes that back.
    ///
    /// - Returns: The node's status afterwards.
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func setNodeDrain(_ isDraining: Bool) throws(AdminClientError) -> StatusReport {
        try decode(StatusReport.self, from: put("/v1/node", CommandBody.bytes(drain: isDraining)))
    }

    /// Has the cluster forget a member that is dead or has left.
    ///
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func forgetMember(_ name: String) throws(AdminClientError) {
        _ = try body(of: exchange(command: "DELETE", MemberPath.text(name), "{}"))
    }

    /// `/v1/additions`, read: what operators added to pools and removed from them.
    package func additions() throws(AdminClientError) -> [AdditionReport] {
        try decode(AdditionsDocument.self, from: get("/v1/additions")).additions
    }

    /// `/v1/decisions`, read: all decisions of operators that hold.
    package func decisions() throws(AdminClientError) -> [DecisionReport] {
        try decode(DecisionsDocument.self, from: get("/v1/decisions")).decisions
    }

    /// Takes back all that was decided about a backend.
    ///
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func takeBack(pool: String, backend: String) throws(AdminClientError) {
        let body = DecisionRoutes.bytes(pool: pool, backend: backend)
        _ = try self.body(of: exchange(command: "DELETE", "/v1/decisions", body))
    }

    package func certificates() throws(AdminClientError) -> [CertificateReport] {
        try decode(CertificatesDocument.self, from: get("/v1/certificates")).certificates
    }

    /// Has a new certificate ordered for a name.
    ///
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func renewCertificate(_ name: String) throws(AdminClientError) {
        _ = try body(of: exchange(command: "POST", RenewalPath.text(name), "{}"))
    }

    /// Adds a backend to a pool, or removes one.
    ///
    /// - Parameter command: What to do; names need not exist.
    /// - Returns: What is decided on the asked node afterwards, and whether the decision outlives that node's process.
    /// - Throws: ``AdminClientError``; `refused` says why not.
    package func send(_ command: AdditionCommand) throws(AdminClientError) -> CommandedAddition {
        let body = AdditionBody.bytes(command)
        let answer =
            switch command.change {
            case .add: try exchange(command: "POST", ListPath.text(command.pool), body)
            case .remove:
                try exchange(command: "DELETE", BackendPath(pool: command.pool, backend: command.backend).text, body)
            }
        return try decode(CommandedAddition.self, from: self.body(of: answer))
    }

    /// Has each member find out which others it reaches; takes some seconds.
    ///
    /// - Returns: The answer as JSON, and read.
    /// - Throws: ``AdminClientError``; `refused` by a node that takes no part in a cluster.
    package func checkMembers() throws(AdminClientError) -> (json: [UInt8], report: PathsReport) {
        let json = try body(of: exchange(command: "POST", "/v1/members/check", "{}"))
        return (json, try decode(PathsReport.self, from: json))
    }

    package enum ReloadAnswer: Sendable, Equatable {
        /// The file's configuration is in force; the node as it is now.
        case applied(StatusReport)
        /// Nothing has changed, or only a part of the configuration; one reason a line.
        case refused([String])
    }

    /// Has the node read its configuration file anew and apply it.
    ///
    /// - Returns: What came of it.
    /// - Throws: ``AdminClientError``; `refused` when the node takes no reload now.
    package func reload() throws(AdminClientError) -> ReloadAnswer {
        let answer = try exchange(command: "POST", "/v1/reload", "{}")
        if answer.status == 422, let document = try? JSONDocument.decode(ErrorDocument.self, from: answer.body),
            let reasons = document.error.reasons
        {
            return .refused(reasons)
        }
        return .applied(try decode(StatusReport.self, from: body(of: answer)))
    }

    /// The body of the answer to `GET path`, when its status is 200.
    package func get(_ path: String) throws(AdminClientError) -> [UInt8] {
        try body(of: pass("GET", path, nil))
    }

    /// The body of the answer to `PUT path` with a JSON body, when its status is 200.
    package func put(_ path: String, _ json: String) throws(AdminClientError) -> [UInt8] {
        try body(of: exchange(command: "PUT", path, json))
    }

    /// The document at a path.
    package func read<Value: Decodable>(_ type: Value.Type, at path: String) throws(AdminClientError) -> Value {
        try decode(type, from: get(path))
    }

    /// Sends a command, and reads the answer.
    func send<Value: Decodable>(_ method: String, _ path: String, _ command: some Encodable) throws(AdminClientError)
        -> Value
    {
        // Commands have texts and whole numbers, which can always be encoded.
        let json = String(decoding: (try? JSONDocument.encode(command)) ?? [], as: UTF8.self)
        return try decode(Value.self, from: body(of: exchange(command: method, path, json)))
    }

    /// Passes a request on.
    ///
    /// - Parameters:
    ///   - method: Its method.
    ///   - target: Its path and query, percent-encoded.
    ///   - json: Its body; nil for none.
    /// - Returns: The answer as it is, whatever its status.
    /// - Throws: ``AdminClientError`` when there is none.
    func pass(_ method: String, _ target: String, _ json: String?) throws(AdminClientError) -> AdminAnswer {
        if let json { return try exchange(command: method, target, json) }
        return try exchange(
            "\(method) \(target) HTTP/1.1\r\nHost: apus\r\n\(authorization)Accept: */*\r\nConnection: close\r\n\r\n"
        )
    }

    private func exchange(
        command method: String,
        _ path: String,
        _ json: String
    ) throws(AdminClientError) -> AdminAnswer {
        try exchange(
            "\(method) \(path) HTTP/1.1\r\nHost: apus\r\n\(authorization)Accept: */*\r\n"
                + "Content-Type: application/json\r\nContent-Length: \(json.utf8.count)\r\nConnection: close\r\n\r\n\(json)"
        )
    }

    private func exchange(_ request: String) throws(AdminClientError) -> AdminAnswer {
        do {
            let socket = try BlockingSocket(to: endpoint, timeout: timeout)
            try socket.send(Array(request.utf8))
            var bytes: [UInt8] = []
            while true {
                let more = try socket.receive()
                guard !more.isEmpty else { break }
                bytes += more
                guard bytes.count <= Self.answerSizeMax else { throw invalid("it is too large") }
            }
            return try AdminAnswer(bytes)
        } catch let failure as BlockingSocket.Failure {
            throw .unreachable(address: endpoint.text, reason: failure.text)
        } catch let failure as AdminAnswer.Failure {
            throw invalid(failure.text)
        } catch let error as AdminClientError {
            throw error
        } catch {
            throw invalid("\(error)")
        }
    }

    private func body(of answer: AdminAnswer) throws(AdminClientError) -> [UInt8] {
        guard answer.status == 200 else {
            let document = try? JSONDocument.decode(ErrorDocument.self, from: answer.body)
            throw .refused(status: answer.status, message: document?.error.message ?? "no reason given")
        }
        return answer.body
    }

    private func decode<Value: Decodable>(_ type: Value.Type, from bytes: [UInt8]) throws(AdminClientError) -> Value {
        do {
            return try JSONDocument.decode(type, from: bytes)
        } catch {
            throw invalid("its JSON is not of the expected shape")
        }
    }

    func invalid(_ reason: String) -> AdminClientError {
        .invalidAnswer(address: endpoint.text, reason: reason)
    }
}
