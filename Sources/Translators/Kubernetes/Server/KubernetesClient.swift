package import ApusConfiguration
import Base
import FoundationEssentials

/// A request to the API server, to be sent by an HTTPS transport.
package struct KubernetesAPIRequest: Sendable {
    package var method = "GET"
    package var url: String
    package var headers: [(name: String, value: String)]
    package var body: [UInt8] = []
    package var timeout: Duration
    /// If set, receives the body of a 200 response as it streams in, and the returned body is empty.
    package var onResponseChunk: (@Sendable ([UInt8]) -> Void)?
}

/// A failed request to the API server.
package struct KubernetesAPIError: Error, Equatable {
    /// A one-line description of the failure, written to complete a sentence that begins with "the API server".
    package var message: String
    /// The HTTP status, or nil if there was no response.
    package var status: Int?

    package init(_ text: String, status: Int? = nil) { (self.message, self.status) = (text, status) }
}

/// Sends a request and returns the response, whatever its status.
package typealias KubernetesAPITransport =
    @Sendable (KubernetesAPIRequest) async throws(KubernetesAPIError) -> (status: Int, body: [UInt8])

/// A client for the Kubernetes API server.
///
/// It rereads the token file for each request.
package struct KubernetesClient: Sendable {
    private let apiServerURL: String
    private let tokenFile: String
    private let transport: KubernetesAPITransport

    /// Creates a client.
    ///
    /// `variable` reads the environment, which has the in-cluster server address.
    package init(
        _ source: KubernetesSourceSettings,
        variable: (String) -> String?,
        transport: @escaping KubernetesAPITransport
    ) {
        let host = variable("KUBERNETES_SERVICE_HOST").map { $0.contains(":") ? "[\($0)]" : $0 }
        apiServerURL =
            source.apiServerURL
            ?? "https://\(host ?? "kubernetes.default.svc"):\(variable("KUBERNETES_SERVICE_PORT") ?? "443")"
        (self.tokenFile, self.transport) = (source.tokenFile, transport)
    }

    func get<Value: Decodable>(_ path: String, as type: Value.Type = Value.self) async throws(KubernetesAPIError)
        -> Value
    {
        try Self.decode(await send("GET", path), from: path)
    }

    /// Decodes the response to a GET of `path`.
    static func decode<Value: Decodable>(_ body: [UInt8], from path: String) throws(KubernetesAPIError) -> Value {
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(body)) else {
            throw KubernetesAPIError("sent an invalid response to GET \(Self.pathWithoutQuery(path))")
        }
        return value
    }

    /// Creates an object by POST, or merges fields into one by PATCH.
    func write(_ method: String, _ path: String, _ value: some Encodable) async throws(KubernetesAPIError) {
        _ = try await send(method, path, body: Array((try? JSONEncoder().encode(value)) ?? Data()))
    }

    /// Sends a request and returns the body of a 2xx response.
    func send(
        _ method: String,
        _ path: String,
        body: [UInt8] = [],
        accept: String = "application/json",
        timeout: Duration = .seconds(30),
        onResponseChunk: (@Sendable ([UInt8]) -> Void)? = nil
    ) async throws(KubernetesAPIError) -> [UInt8] {
        let file: TextFile?
        do throws(FileReadError) {
            file = TextFile(try FileContents(path: tokenFile, maxSize: 1 << 16).bytes)
        } catch {
            throw KubernetesAPIError("requires a token: \(tokenFile): \(error.reason)")
        }
        guard let token = file?.lossyText.trimmed else {
            throw KubernetesAPIError("requires a token: \(tokenFile): \(TextFile.encodingError)")
        }
        var headers = [(name: "Authorization", value: "Bearer \(token)"), (name: "Accept", value: accept)]
        if !body.isEmpty {
            headers.append(("Content-Type", method == "PATCH" ? "application/merge-patch+json" : "application/json"))
        }
        let request = KubernetesAPIRequest(
            method: method,
            url: apiServerURL + path,
            headers: headers,
            body: body,
            timeout: timeout,
            onResponseChunk: onResponseChunk
        )
        let (status, response) = try await transport(request)
        guard !(200..<300).contains(status) else { return response }
        let serverMessage = (try? JSONDecoder().decode(KubernetesErrorStatus.self, from: Data(response)))?.message
        let reason = serverMessage.map { ": " + TextSanitizer.sanitize($0, maxBytes: 400) } ?? ""
        throw KubernetesAPIError(
            "responded to \(method) \(Self.pathWithoutQuery(path)) with status \(status)\(reason)",
            status: status
        )
    }

    private static func pathWithoutQuery(_ path: String) -> Substring { path.prefix { $0 != "?" } }
}

/// The Kubernetes `Status` object in an error response.
struct KubernetesErrorStatus: Decodable {
    var code: Int?
    var message: String?

    private enum CodingKeys: String, CodingKey { case code, message }
}
