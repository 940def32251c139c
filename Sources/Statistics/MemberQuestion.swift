/// A question by which one node asks another for its numbers.
package struct MemberQuestion: Packable, Sendable, Equatable {
    package enum Content: UInt8, Sendable {
        /// ``NodeNumbers``.
        case numbers = 1
        /// ``Courses``.
        case courses = 2
    }

    /// What is wanted; 0, or what only a later release knows, is nothing.
    private var code: UInt8 = 0
    /// The pool of the backend whose course is wanted; nil for those of the node and of all pools.
    package var pool: String?
    package var backend: String?
    /// The last step of the course that is known.
    package var after: UInt64 = 0
    /// The wall clock of who asks, in milliseconds since 1970; 0 from an earlier release.
    private var clock: UInt64 = 0

    package init() {}

    package init(_ content: Content, backend: TallySubject? = nil, after: UInt64 = 0, clock: UInt64 = 0) {
        code = content.rawValue
        pool = backend?.name
        self.backend = backend?.part
        self.after = after
        self.clock = clock
    }

    /// How many steps further the clock of who asks is than this one, in milliseconds since 1970.
    package func stepsAhead(of now: UInt64) -> Int64 {
        guard clock > 0 else { return 0 }
        return History.steps(from: now, to: clock)
    }

    /// What is wanted; nil for what this release does not know.
    package var content: Content? { Content(rawValue: code) }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&code)
        packer.text(&pool)
        packer.text(&backend)
        packer.number(&after)
        packer.number(&clock)
    }
}
