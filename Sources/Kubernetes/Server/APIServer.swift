package import ApusConfiguration
import Base
import FoundationEssentials

/// One request to an API server, for whoever has a client of HTTPS.
package struct APIRequest: Sendable {
    package var method = "GET"
    package var url: String
    package var fields: [(name: String, value: String)]
    package var body: [UInt8] = []
    package var timeout: Duration
    /// Gets what comes of the body of an answer with status 200, at once, and the answer ends without it.
    package var piece: (@Sendable ([UInt8]) -> Void)?
}

/// Why a request to an API server has not brought what it should.
package struct APIFailure: Error, Equatable {
    /// One line, a predicate of the server.
    package var text: String
    /// Nil where no answer came.
    package var status: Int?

    package init(_ text: String, status: Int? = nil) { (self.text, self.status) = (text, status) }
}

/// Sends a request and returns the answer, whatever its status is.
package typealias APITransport = @Sendable (APIRequest) async throws(APIFailure) -> (status: Int, body: [UInt8])

/// Asks an API server, with the token that a file has at that moment.
package struct APIServer: Sendable {
    private let url: String
    private let tokenFile: String
    private let transport: APITransport

    /// `variable`: Gives the value of a variable of the environment, by which a pod is told its server.
    package init(_ source: KubernetesSource, variable: (String) -> String?, transport: @escaping APITransport) {
        let host = variable("KUBERNETES_SERVICE_HOST").map { $0.contains(":") ? "[\($0)]" : $0 }
        url =
            source.server
            ?? "https://\(host ?? "kubernetes.default.svc"):\(variable("KUBERNETES_SERVICE_PORT") ?? "443")"
        (self.tokenFile, self.transport) = (source.tokenFile, transport)
    }

    func get<Value: Decodable>(_ path: String, as type: Value.Type = Value.self) async throws(APIFailure) -> Value {
        let body = try await send("GET", path)
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(body)) else {
            throw APIFailure("answers GET \(Self.shown(path)) with something else than was asked for")
        }
        return value
    }

    /// Creates an object by POST, or merges fields into one by PATCH.
    func write(_ method: String, _ path: String, _ value: some Encodable) async throws(APIFailure) {
        _ = try await send(method, path, body: Array((try? JSONEncoder().encode(value)) ?? Data()))
    }

    /// Returns the body of an answer that says that all went well.
    func send(
        _ method: String,
        _ path: String,
        body: [UInt8] = [],
        timeout: Duration = .seconds(30),
        piece: (@Sendable ([UInt8]) -> Void)? = nil
    ) async throws(APIFailure) -> [UInt8] {
        let token: String
        do throws(FileFailure) {
            token = String(decoding: try NamedFile(path: tokenFile, sizeMax: 1 << 16).bytes, as: UTF8.self).trimmed
        } catch {
            throw APIFailure("cannot be asked without a token: \(tokenFile): \(error.text)")
        }
        var fields = [(name: "Authorization", value: "Bearer \(token)"), (name: "Accept", value: "application/json")]
        if !body.isEmpty {
            fields.append(("Content-Type", method == "PATCH" ? "application/merge-patch+json" : "application/json"))
        }
        let request = APIRequest(
            method: method,
            url: url + path,
            fields: fields,
            body: body,
            timeout: timeout,
            piece: piece
        )
        let (status, answer) = try await transport(request)
        guard !(200..<300).contains(status) else { return answer }
        let said = (try? JSONDecoder().decode(APIStatus.self, from: Data(answer)))?.message
        let reason = said.map { ": " + PlainText.of($0, bytesMax: 400) } ?? ""
        throw APIFailure("answers \(method) \(Self.shown(path)) with status \(status)\(reason)", status: status)
    }

    private static func shown(_ path: String) -> Substring { path.prefix { $0 != "?" } }
}

/// How an API server says what went wrong.
struct APIStatus: Decodable {
    var code: Int?
    var message: String?

    private enum CodingKeys: String, CodingKey { case code, message }
}
