package import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// Sends HTTP requests to addresses of the control network.
package enum Web {
    /// A response.
    package struct Answer: Sendable {
        /// The status code.
        package var status: Int
        /// The body.
        package var body: Data
    }

    private static let session: URLSession = {
        let configuration = URLSessionConfiguration.ephemeral
        configuration.timeoutIntervalForRequest = 5
        configuration.httpMaximumConnectionsPerHost = 4
        return URLSession(configuration: configuration)
    }()

    /// Sends one request.
    ///
    /// - Parameters:
    ///   - method: The method.
    ///   - address: The URL.
    ///   - body: The body, if it has one.
    /// - Returns: The response, whatever its status.
    /// - Throws: When there is none within 5 s.
    package static func send(_ method: String, _ address: String, body: Data? = nil) async throws -> Answer {
        guard let url = URL(string: address) else { throw SceneError("no URL: \(address)") }
        var request = URLRequest(url: url)
        request.httpMethod = method
        request.httpBody = body
        // In a task that nobody cancels: URLSession deadlocks when a request is cancelled just as it fails.
        let (data, response) = try await Task { [request] in try await session.data(for: request) }.value
        return Answer(status: (response as? HTTPURLResponse)?.statusCode ?? 0, body: data)
    }

    /// Gets a value.
    ///
    /// - Parameters:
    ///   - type: What the JSON is to be read as; keys are in snake case there.
    ///   - address: The URL.
    /// - Returns: The value.
    /// - Throws: When there is no response of 200, or it is no such JSON.
    package static func get<Value: Decodable>(_ type: Value.Type, _ address: String) async throws -> Value {
        let answer = try await send("GET", address)
        guard answer.status == 200 else { throw SceneError("\(address) answered \(answer.status)") }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(type, from: answer.body)
    }
}

/// The test environment is not in the state that a scenario needs.
package struct SceneError: Error, CustomStringConvertible {
    /// The error message.
    package var description: String

    /// - Parameter description: What is wrong.
    package init(_ description: String) { self.description = description }
}
