import ApusConfiguration
import Base

/// Parses the JSON bodies of admin commands.
///
/// Parsing is strict, because a misspelled key would leave a backend in use that the operator believes is drained.
enum AdminCommandBodyCodec {
    /// An invalid request body, which results in a 400.
    struct ParseError: Error, Equatable {
        var message: String
    }

    private static let weightRange = 0...256
    /// The allowed `expires` durations of a backend override, from one second to one year.
    private static let expiryRange = Duration.seconds(1)...Duration.seconds(8_760 * 3_600)

    /// Parses the body of `PUT /v1/pools/{pool}/backends/{backend}`.
    static func parseBackendCommand(_ bytes: [UInt8], path: BackendAdminAPIPath) throws(ParseError)
        -> BackendOverrideCommand
    {
        let object = try parseObject(
            bytes,
            allowedKeys: ["weight", "drain", "expires", "keep", "min_up"],
            exampleBody: #"{"weight": 2} or {"drain": true}"#
        )
        let change: BackendOverrideCommand.Change
        switch (object["weight"], object["drain"]) {
        case (let value?, nil): change = .weight(try parseWeight(value))
        case (nil, let value?): change = .drain(try parseBool(value, key: "drain"))
        default: throw ParseError(message: "the body must have exactly one of 'weight' and 'drain'")
        }
        var command = BackendOverrideCommand(pool: path.pool, backend: path.backend, change: change)
        guard !change.isReset || object["expires"] == nil && object["keep"] == nil else {
            throw ParseError(
                message: "'expires' and 'keep' require a weight or drain: true; omit them when clearing an override"
            )
        }
        if let value = object["expires"] { command.expiresAfter = try parseExpiry(value) }
        if let value = object["keep"] { command.persistsWhenBackendLeavesPool = try parseBool(value, key: "keep") }
        guard command.expiresAfter == nil || !command.persistsWhenBackendLeavesPool else {
            throw ParseError(message: "'expires' and 'keep' are mutually exclusive")
        }
        if let value = object["min_up"] {
            guard change == .drain(true), let count = value.integer, count >= 0 else {
                throw ParseError(message: "min_up must be a number of backends, and requires drain: true")
            }
            command.minUp = count
        }
        return command
    }

    /// Parses the body of `PUT /v1/node`, which drains or undrains the node or its whole host.
    static func parseNodeDrain(_ bytes: [UInt8]) throws(ParseError) -> (isDraining: Bool, isHostWide: Bool) {
        let sample = #"{"drain": true}"#
        let object = try parseObject(bytes, allowedKeys: ["drain", "host"], exampleBody: sample)
        guard let value = object["drain"] else {
            throw ParseError(message: "the body must be an object such as \(sample)")
        }
        let isDraining = try parseBool(value, key: "drain")
        guard let host = object["host"] else { return (isDraining, false) }
        return (isDraining, try parseBool(host, key: "host"))
    }

    /// Checks that a body is empty or an empty object.
    static func requireEmptyBody(_ bytes: [UInt8]) throws(ParseError) {
        if !bytes.isEmpty { _ = try parseObject(bytes, allowedKeys: [], exampleBody: "{}") }
    }

    /// Encodes a backend command as a JSON request body.
    static func encode(_ command: BackendOverrideCommand) -> String {
        let change =
            switch command.change {
            case .weight(let weight): "\"weight\": \(weight.map(String.init) ?? "null")"
            case .drain(let isDraining): "\"drain\": \(isDraining)"
            }
        let end = command.expiresAfter.map { ", \"expires\": \"\($0.configurationText)\"" } ?? ""
        let minUp: String = command.minUp.map { ", \"min_up\": \($0)" } ?? ""
        return "{\(change)\(end)\(minUp)\(command.persistsWhenBackendLeavesPool ? ", \"keep\": true" : "")}"
    }

    /// Encodes a node drain command as a JSON request body.
    static func encode(drain isDraining: Bool, isHostWide: Bool) -> String {
        isHostWide ? "{\"drain\": \(isDraining), \"host\": true}" : "{\"drain\": \(isDraining)}"
    }

    /// Parses an object and rejects unknown keys.
    ///
    /// `exampleBody` is the example shown in errors.
    static func parseObject(_ bytes: [UInt8], allowedKeys: [String], exampleBody: String) throws(ParseError) -> [String:
        JSONValue]
    {
        guard let text = TextFile(bytes), let value = JSONValue(parsing: text.bytes) else {
            throw ParseError(message: "the body is not valid JSON; send an object such as \(exampleBody)")
        }
        guard case .object(let object) = value else {
            throw ParseError(message: "the body must be an object such as \(exampleBody)")
        }
        if let unknown = object.keys.filter({ !allowedKeys.contains($0) }).min() {
            throw ParseError(
                message: "unknown key \"\(unknown.prefix(64))\"; "
                    + (allowedKeys.isEmpty
                        ? "no keys are allowed" : "known keys are \(allowedKeys.joined(separator: ", "))")
            )
        }
        return object
    }

    private static func parseWeight(_ value: JSONValue) throws(ParseError) -> Int? {
        if value == .null { return nil }
        guard let weight = value.integer, weightRange.contains(weight) else {
            throw ParseError(message: "weight must be 0 to 256, or null for the configured one")
        }
        return weight
    }

    static func parseBool(_ value: JSONValue, key: String) throws(ParseError) -> Bool {
        guard case .bool(let value) = value else { throw ParseError(message: "\(key) must be true or false") }
        return value
    }

    /// Parses the `expires` duration.
    static func parseExpiry(_ value: JSONValue) throws(ParseError) -> Duration {
        guard case .string(let text) = value, let duration = Duration(configurationText: text),
            expiryRange.contains(duration)
        else {
            let range = "\(expiryRange.lowerBound.configurationText) to \(expiryRange.upperBound.configurationText)"
            throw ParseError(message: "expires must be a duration such as \"30m\" or \"1h\", \(range)")
        }
        return duration
    }
}
