/// Size limits for a message head.
///
/// A request that exceeds them is rejected with 431.
package struct HeadLimits: Equatable, Sendable, BitwiseCopyable {
    /// The maximum head size in bytes, from the start line through the empty line.
    ///
    /// Must be below 4 GiB because offsets are 32 bits wide.
    package var headerSize: Int
    /// The maximum number of header lines.
    package var headerCount: Int

    package init(headerSize: Int, headerCount: Int) {
        self.headerSize = headerSize
        self.headerCount = headerCount
    }

    /// The limits for a backend's response head.
    ///
    /// Twice the client limits, because backends set many cookies.
    package static var responseDefault: HeadLimits { HeadLimits(headerSize: 65_536, headerCount: 200) }
}
