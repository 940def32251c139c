/// The connection to which a ``ConnectionDelegate`` writes what it receives, on the same event loop.
///
/// Reads are limited to the room in that connection, so that the bytes for a slow receiver wait in the kernel.
package struct ForwardTarget {
    package let connection: Connection
    /// The number of upcoming bytes that the delegate need not see, and that may therefore be spliced.
    let opaqueBytes: Int

    package init(_ connection: Connection, opaqueBytes: Int) {
        (self.connection, self.opaqueBytes) = (connection, opaqueBytes)
    }
}
