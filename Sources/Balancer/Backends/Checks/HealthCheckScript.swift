import ApusConfiguration
import NIOCore

/// The steps of a TCP health check and its progress through them.
///
/// A pool compiles the steps once, and each check advances a copy.
struct HealthCheckScript: Sendable {
    enum Action: Equatable {
        case send(ByteBuffer)
        case wait, pass, fail
    }

    private enum CompiledStep {
        case send(ByteBuffer, condition: HealthCheckBodyMatcher?)
        case expect(HealthCheckBodyMatcher)
    }

    private let steps: [CompiledStep]
    private var index: Int = 0
    /// The bytes received since the last `send` step.
    private var response: [UInt8] = []
    /// The number of response bytes that the current step has searched.
    private var searchedCount: Int = 0

    /// Returns nil if the check has no steps.
    init?(_ check: HealthCheck?) throws {
        guard case .steps(let steps)? = check?.kind else { return nil }
        self.steps = try steps.map { step -> CompiledStep in
            switch step {
            case .send(let bytes): .send(ByteBuffer(bytes: bytes), condition: nil)
            case .sendIf(let content, let bytes):
                .send(ByteBuffer(bytes: bytes), condition: try HealthCheckBodyMatcher(content: content))
            case .expect(let content): .expect(try HealthCheckBodyMatcher(content: content))
            }
        }
    }

    /// The failure reason if the backend has responded without the expected content so far.
    ///
    /// The reason quotes neither side, because a step may hold a password and a server may echo it.
    var mismatch: String? {
        guard !self.response.isEmpty else { return nil }
        return HealthCheckHandler.mismatchReason + (self.steps.count > 2 ? " at step \(self.index + 1)" : "")
    }

    mutating func receive(_ bytes: ByteBuffer) {
        let room: Int = HealthCheckBodyMatcher.maxSearchedBytes - self.response.count
        self.response += bytes.readableBytesView.prefix(room)
    }

    /// Advances past the steps that the response satisfies; call it again after a `send`.
    mutating func next() -> Action {
        guard self.index < self.steps.count else { return .pass }
        switch self.steps[self.index] {
        case .send(let bytes, let condition):
            self.index += 1
            if let condition, self.response.withUnsafeBytes({ condition.matches($0, from: 0) }) != true {
                return self.next()
            }
            self.response = []
            return .send(bytes)
        case .expect(let matcher):
            let start: Int = self.searchedCount
            guard start < self.response.count else { return .wait }
            guard let isFound = self.response.withUnsafeBytes({ matcher.matches($0, from: start) }) else {
                return .fail
            }
            self.searchedCount = isFound ? 0 : self.response.count
            guard isFound else { return self.response.count < HealthCheckBodyMatcher.maxSearchedBytes ? .wait : .fail }
            self.index += 1
            return self.next()
        }
    }
}
