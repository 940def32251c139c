import Base
import Testing

@testable import Cluster

@Suite struct AssignedAddressTests {
    /// Parses a message for 10.0.0.1 on interface 3, whose other end is 10.0.0.2.
    private func parse(prefix: UInt8 = 24, flags: UInt8 = 0, scope: UInt8 = 0) -> AssignedAddress? {
        func bytes(_ value: some FixedWidthInteger) -> [UInt8] { withUnsafeBytes(of: value) { Array($0) } }
        let parts: [[UInt8]] = [
            [2, prefix, flags, scope], bytes(UInt32(3)),
            bytes(UInt16(8)), bytes(UInt16(1)), [10, 0, 0, 2],
            bytes(UInt16(9)), bytes(UInt16(3)), Array("eth1".utf8), [0, 0, 0, 0],
            bytes(UInt16(8)), bytes(UInt16(2)), [10, 0, 0, 1],
        ]
        return AssignedAddress(message: parts.flatMap { $0 })
    }

    @Test func the_kernels_flags_classify_an_address() {
        #expect(parse(flags: 0x80) == AssignedAddress(address: IPAddress(v4: 0x0A00_0001), interfaceIndex: 3))
        #expect([parse(flags: 0x01), parse(flags: 0x20), parse(prefix: 32)].allSatisfy { $0?.isAuxiliary == true })
        #expect(parse(flags: 0x40)?.isTentative == true)
        #expect(parse(scope: 253) == nil)
    }
}
