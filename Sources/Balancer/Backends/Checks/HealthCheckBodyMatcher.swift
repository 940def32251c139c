import ApusConfiguration
import NIOCore
import Routing

/// The content that a healthy backend's HTTP body or TCP response must contain.
struct HealthCheckBodyMatcher: Sendable {
    /// The maximum number of body bytes searched.
    static let maxSearchedBytes = 65_536

    private enum Content {
        case bytes([UInt8])
        case regex(RegularExpression)
    }

    private let content: Content

    /// Returns nil if the check does not inspect the body.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init?(_ check: HealthCheck?) throws {
        guard case .http(let request)? = check?.kind, let expected = request.expectedBody else { return nil }
        try self.init(content: expected)
    }

    init(content expected: HealthCheck.Content) throws {
        self.content =
            switch expected {
            case .bytes(let bytes): .bytes(bytes)
            case .regex(let pattern): .regex(try RegularExpression(pattern, isUnanchored: true))
            }
    }

    /// Whether a partial body already matches, so that the rest need not be read.
    ///
    /// `startOffset` is the offset of the first byte not yet searched.
    func isFound(in partialBody: UnsafeRawBufferPointer, from startOffset: Int) -> Bool {
        guard case .bytes(let bytes) = self.content else { return false }
        return partialBody.contains(bytes, from: startOffset - bytes.count + 1)
    }

    /// Whether the body has the content; nil if a regex exceeds its cost limit.
    ///
    /// An earlier call has searched the bytes before `startOffset`.
    func matches(_ body: UnsafeRawBufferPointer, from startOffset: Int = 0) -> Bool? {
        switch self.content {
        case .bytes: self.isFound(in: body, from: startOffset)
        case .regex(let regex): regex.matches(body, within: RuleMatchingCPUBudget())
        }
    }
}

extension UnsafeRawBufferPointer {
    /// Whether the buffer contains `bytes` at or after offset `start`.
    func contains(_ bytes: [UInt8], from start: Int = 0) -> Bool {
        let (first, last) = (start < 0 ? 0 : start, self.count - bytes.count)
        guard first <= last else { return false }
        return (first...last).contains { self[$0..<($0 + bytes.count)].elementsEqual(bytes) }
    }
}
