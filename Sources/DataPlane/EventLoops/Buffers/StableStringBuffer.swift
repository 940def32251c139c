/// A string's bytes at a fixed address, so that requests can use them without copying.
package final class StableStringBuffer: @unchecked Sendable {
    /// The text's bytes; valid as long as the object exists.
    package let bytes: UnsafeRawBufferPointer

    package init(_ text: String) {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: text.utf8.count, alignment: 1)
        copy.copyBytes(from: text.utf8)
        self.bytes = UnsafeRawBufferPointer(copy)
    }

    deinit { self.bytes.deallocate() }
}
