import HTTPWire

#if canImport(Glibc)
import Glibc
#elseif canImport(Darwin)
import Darwin
#endif

/// Bytes in front of a memory page without access, so that reading beyond their end crashes the test.
final class GuardedBytes {
    let bytes: UnsafeRawBufferPointer
    private let mapping: UnsafeMutableRawPointer
    private let mappingSize: Int

    init(_ content: [UInt8]) {
        let page = Int(sysconf(Int32(_SC_PAGESIZE)))
        let readable = (content.count + page - 1) / page * page
        mappingSize = readable + page
        guard let mapping = mmap(nil, mappingSize, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            mapping != MAP_FAILED, mprotect(mapping + readable, page, PROT_NONE) == 0
        else { preconditionFailure("no memory for a test") }
        self.mapping = mapping
        let start = mapping + (readable - content.count)
        start.copyMemory(from: content, byteCount: content.count)
        bytes = UnsafeRawBufferPointer(start: start, count: content.count)
    }

    deinit { munmap(mapping, mappingSize) }
}

/// Calls a closure with a guarded copy of the bytes.
func withGuardedBytes<Result>(
    _ content: some Sequence<UInt8>,
    _ body: (UnsafeRawBufferPointer) throws -> Result
) rethrows -> Result {
    let guarded = GuardedBytes(Array(content))
    return try withExtendedLifetime(guarded) { try body(guarded.bytes) }
}

/// Encodes a string as Latin-1.
func latin1(_ text: String) -> [UInt8] { text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) } }

/// Decodes Latin-1 bytes.
func text(_ bytes: some Sequence<UInt8>) -> String {
    var text = ""
    for byte in bytes { text.unicodeScalars.append(Unicode.Scalar(byte)) }
    return text
}
