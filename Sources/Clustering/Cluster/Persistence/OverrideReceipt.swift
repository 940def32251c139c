package import Base

/// Which overrides a node has for one backend, and whether they are on its disk.
package struct OverrideReceipt: BinaryPackable, Sendable {
    /// A value that is equal on nodes with the same active overrides for the backend.
    package var digest: UInt64 = 0
    package var isWriting: Bool = false
    /// Why the overrides are not on disk.
    package var error: String?

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&self.digest)
        packer.packBool(&self.isWriting)
        packer.packString(&self.error)
    }
}
