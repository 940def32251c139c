import CLinux
import Glibc
import Multiplexing

/// A classic BPF program that selects among a port's sockets (socket(7), `SO_ATTACH_REUSEPORT_CBPF`).
///
/// A packet with a server-issued connection ID goes to the socket index encoded in it. Any other packet starts a
/// connection and goes to an accepting socket chosen by the client's ID, so all datagrams of one ClientHello stay
/// together.
struct ReusePortBPFProgram {
    /// The connection ID's offset in short and long headers.
    ///
    /// In a long header, its length precedes it.
    private static let connectionIDOffsets = (short: 1, long: 6)

    private var instructions: [clinux_filter_step] = []

    /// Steers new QUIC connections to the sockets at `socketIndices`.
    ///
    /// If that is empty, the kernel hashes the client's address.
    init(newConnectionsTo socketIndices: [Int]) {
        let (original, copy) = ConnectionID.serverIssuedMarkerOffsets
        let long = Self.connectionIDOffsets.long
        self.appendInstruction(CLINUX_LOAD_BYTE, 0)
        self.appendInstruction(CLINUX_SKIP_IF_ANY, 0x80, jumpIfTrue: 5)
        self.emitReturnSocketIndex(connectionIDOffset: Self.connectionIDOffsets.short)
        self.appendInstruction(CLINUX_LOAD_BYTE, long - 1)
        self.appendInstruction(CLINUX_SKIP_IF_EQUAL, ConnectionID.size, jumpIfFalse: 9)
        self.appendInstruction(CLINUX_LOAD_HALF, long + original)
        self.appendInstruction(CLINUX_PUT_ASIDE)
        self.appendInstruction(CLINUX_LOAD_HALF, long + copy)
        self.appendInstruction(CLINUX_SKIP_IF_SAME, jumpIfFalse: 5)
        self.emitReturnSocketIndex(connectionIDOffset: long)
        self.appendInstruction(CLINUX_LOAD_WORD, long + 4)
        self.appendInstruction(CLINUX_REMAINDER, max(1, socketIndices.count))
        for (index, slot) in socketIndices.enumerated() {
            self.appendInstruction(CLINUX_SKIP_IF_EQUAL, index, jumpIfFalse: 1)
            self.appendInstruction(CLINUX_KEEP, slot)
        }
        self.appendInstruction(CLINUX_KEEP, Int(UInt32.max))
    }

    /// Emits five BPF instructions that return the socket index encoded in a QUIC connection ID.
    private mutating func emitReturnSocketIndex(connectionIDOffset offset: Int) {
        self.appendInstruction(CLINUX_LOAD_BYTE, offset + ConnectionID.socketIndexOffsets.mask)
        self.appendInstruction(CLINUX_PUT_ASIDE)
        self.appendInstruction(CLINUX_LOAD_BYTE, offset + ConnectionID.socketIndexOffsets.slot)
        self.appendInstruction(CLINUX_DIFFER)
        self.appendInstruction(CLINUX_RETURN)
    }

    /// Appends an instruction.
    ///
    /// `jumpIfTrue` and `jumpIfFalse` are jump offsets.
    private mutating func appendInstruction(
        _ opcode: CInt,
        _ operand: Int = 0,
        jumpIfTrue: UInt8 = 0,
        jumpIfFalse: UInt8 = 0
    ) {
        self.instructions.append(
            clinux_filter_step(
                code: UInt16(opcode),
                skipped_if_true: jumpIfTrue,
                skipped_if_false: jumpIfFalse,
                value: UInt32(operand)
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
