import Certificates
import NIOCore

/// Reads an HTTP response to a health check as far as it takes to judge it.
///
/// That is the head, and where something is expected in the body, the body too.
struct CheckedResponse {
    enum Outcome: Equatable {
        case incomplete
        /// The answer is as expected, or its status will tell that it is not.
        case status(Int)
        /// It is not as expected, for this reason; nil when it is no response.
        case wrong(String?)
    }

    /// What the body must have in it where the status is one of these; nil when any will do.
    private let expected: (body: ExpectedBody, statuses: [ClosedRange<Int>])?
    private var reader: FetchedAnswer

    /// A response of which nothing came.
    ///
    /// - Parameters:
    ///   - isToHead: Whether the request's method is HEAD.
    ///   - body: What the body must have in it where the status is one of these; nil for anything.
    init(isToHead: Bool = false, body: (ExpectedBody, statuses: [ClosedRange<Int>])? = nil) {
        self.expected = body.map { ($0.0, $0.statuses) }
        self.reader = FetchedAnswer(isToHead: isToHead, contentMax: ExpectedBody.sizeMax - 1, keepsFields: false)
    }

    mutating func read(_ arrived: ByteBuffer) -> Outcome {
        let before = self.reader.content.readableBytes
        let progress = self.reader.read(arrived)
        guard let status = self.reader.status else { return progress == .failed ? .wrong(nil) : .incomplete }
        guard let expected = self.expected(at: status) else { return .status(status) }
        if self.reader.content.withUnsafeReadableBytes({ expected.isFound(in: Self.part($0), from: before) }) {
            return .status(status)
        }
        switch progress {
        case .incomplete: return .incomplete
        case .failed: return .wrong(nil)
        case .complete, .tooLong: return self.judge(status, expected)
        }
    }

    func ended() -> Outcome {
        guard self.reader.ended() == .complete, let status = self.reader.status,
            let expected = self.expected(at: status)
        else { return .wrong(nil) }
        return self.judge(status, expected)
    }

    /// What the body of an answer with this status must have in it; nil for anything.
    private func expected(at status: Int) -> ExpectedBody? {
        self.expected.flatMap { $0.statuses.contains { $0.contains(status) } ? $0.body : nil }
    }

    private func judge(_ status: Int, _ expected: ExpectedBody) -> Outcome {
        self.reader.content.withUnsafeReadableBytes { expected.isIn(Self.part($0)) }
            ? .status(status) : .wrong("status \(status), but not the expected body")
    }

    /// The part of a body that is searched.
    private static func part(_ body: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: body.prefix(ExpectedBody.sizeMax))
    }
}
