import CLinux
import Glibc
import Multiplexing

/// A classic BPF program that selects among a port's sockets (socket(7), `SO_ATTACH_REUSEPORT_CBPF`).
///
/// A packet with a server-issued connection ID goes to the slot encoded in it. Any other packet starts a connection and
/// goes to an accepting slot chosen by the client's ID, so all datagrams of one ClientHello stay together.
struct SteeringProgram {
    /// The connection ID's offset in short and long headers.
    ///
    /// In a long header, its length precedes it.
    private static let connectionIDOffsets = (short: 1, long: 6)

    private var instructions: [clinux_filter_step] = []

    /// Steers new connections to `slots`.
    ///
    /// If that is empty, the kernel hashes the client's address.
    init(newConnectionsTo slots: [Int]) {
        let (original, copy) = ConnectionID.checkByteOffsets
        let long = Self.connectionIDOffsets.long
        self.appendInstruction(CLINUX_LOAD_BYTE, 0)
        self.appendInstruction(CLINUX_SKIP_IF_ANY, 0x80, ifTrue: 5)
        self.emitReturnSocketIndex(ofIDAt: Self.connectionIDOffsets.short)
        self.appendInstruction(CLINUX_LOAD_BYTE, long - 1)
        self.appendInstruction(CLINUX_SKIP_IF_EQUAL, ConnectionID.size, ifFalse: 9)
        self.appendInstruction(CLINUX_LOAD_HALF, long + original)
        self.appendInstruction(CLINUX_PUT_ASIDE)
        self.appendInstruction(CLINUX_LOAD_HALF, long + copy)
        self.appendInstruction(CLINUX_SKIP_IF_SAME, ifFalse: 5)
        self.emitReturnSocketIndex(ofIDAt: long)
        self.appendInstruction(CLINUX_LOAD_WORD, long + 4)
        self.appendInstruction(CLINUX_REMAINDER, max(1, slots.count))
        for (index, slot) in slots.enumerated() {
            self.appendInstruction(CLINUX_SKIP_IF_EQUAL, index, ifFalse: 1)
            self.appendInstruction(CLINUX_KEEP, slot)
        }
        self.appendInstruction(CLINUX_KEEP, Int(UInt32.max))
    }

    /// Emits five instructions that return the slot encoded in a connection ID.
    private mutating func emitReturnSocketIndex(ofIDAt offset: Int) {
        self.appendInstruction(CLINUX_LOAD_BYTE, offset + ConnectionID.socketSlotOffsets.mask)
        self.appendInstruction(CLINUX_PUT_ASIDE)
        self.appendInstruction(CLINUX_LOAD_BYTE, offset + ConnectionID.socketSlotOffsets.slot)
        self.appendInstruction(CLINUX_DIFFER)
        self.appendInstruction(CLINUX_RETURN)
    }

    /// Appends an instruction.
    ///
    /// `ifTrue` and `ifFalse` are jump offsets.
    private mutating func appendInstruction(_ code: CInt, _ value: Int = 0, ifTrue: UInt8 = 0, ifFalse: UInt8 = 0) {
        self.instructions.append(
            clinux_filter_step(
                code: UInt16(code),
                skipped_if_true: ifTrue,
                skipped_if_false: ifFalse,
                value: UInt32(value)
            )
        )
    }

    /// Attaches the program to the socket's `SO_REUSEPORT` group, and returns whether that succeeded.
    func attach(to socket: CInt) -> Bool {
        var instructions = self.instructions
        return instructions.withUnsafeMutableBufferPointer { instructions in
            var program = clinux_filter(length: UInt16(instructions.count), steps: instructions.baseAddress)
            let size = socklen_t(MemoryLayout<clinux_filter>.size)
            return setsockopt(socket, SOL_SOCKET, CLINUX_ATTACH_CHOICE, &program, size) == 0
        }
    }
}
