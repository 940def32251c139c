import ApusConfiguration
import Base

/// Encodes and decodes the bodies of requests that add or remove a backend.
///
/// `POST /v1/pools/{pool}/backends` adds one, `DELETE /v1/pools/{pool}/backends/{backend}` removes one.
enum AddRemoveBackendBodyCodec {
    private static let exampleBody = #"{"address": "10.0.1.10:8000"}"#
    private static let weightRange = 0...256

    /// Parses the JSON body of a request that adds a backend to a pool.
    static func parseAddCommand(_ bytes: [UInt8], pool: String) throws(AdminCommandBodyCodec.ParseError)
        -> AddRemoveBackendCommand
    {
        let object = try AdminCommandBodyCodec.parseObject(
            bytes,
            allowedKeys: ["address", "weight", "expires"],
            exampleBody: exampleBody
        )
        guard case .string(let address)? = object["address"] else {
            throw AdminCommandBodyCodec.ParseError(
                message: "'address' is missing; send an object such as \(exampleBody)"
            )
        }
        var weight: Int?
        if let value = object["weight"] {
            guard let number = value.integer, weightRange.contains(number) else {
                throw AdminCommandBodyCodec.ParseError(message: "weight must be 0 to 256")
            }
            weight = number
        }
        return AddRemoveBackendCommand(
            pool: pool,
            backend: address,
            change: .add(weight: weight),
            expiresAfter: try parseOptionalExpiry(in: object)
        )
    }

    /// Parses the optional JSON body of a request that removes a backend from a pool.
    static func parseRemoveCommand(_ bytes: [UInt8], path: BackendAdminAPIPath) throws(AdminCommandBodyCodec.ParseError)
        -> AddRemoveBackendCommand
    {
        let object =
            bytes.isEmpty
            ? [:]
            : try AdminCommandBodyCodec.parseObject(bytes, allowedKeys: ["expires"], exampleBody: #"{"expires": "1h"}"#)
        return AddRemoveBackendCommand(
            pool: path.pool,
            backend: path.backend,
            change: .remove,
            expiresAfter: try parseOptionalExpiry(in: object)
        )
    }

    /// Encodes a command as a JSON request body.
    static func encode(_ command: AddRemoveBackendCommand) -> String {
        var body = EncodedCommand(expires: command.expiresAfter?.configurationText)
        if case .add(let weight) = command.change { (body.address, body.weight) = (command.backend, weight) }
        // The object contains only strings and a number, so encoding cannot fail.
        return String(decoding: (try? JSONDocumentCodec.encode(body)) ?? [], as: UTF8.self)
    }

    private static func parseOptionalExpiry(in object: [String: JSONValue]) throws(AdminCommandBodyCodec.ParseError)
        -> Duration?
    {
        guard let value = object["expires"] else { return nil }
        return try AdminCommandBodyCodec.parseExpiry(value)
    }

    /// The JSON request body, from which nil properties are omitted.
    private struct EncodedCommand: Encodable {
        var address: String?
        var weight: Int?
        var expires: String?

        private enum CodingKeys: String, CodingKey { case address, weight, expires }
    }
}
