import CLinux
import Glibc
import Multiplexing

/// A classic BPF program by which the kernel chooses among the sockets of a port (socket(7), `SO_ATTACH_REUSEPORT_CBPF`).
///
/// A packet with an ID that a node has issued goes to the slot in that ID. Any other begins a connection, and goes to one of the slots
/// that take new ones, chosen by the ID that its client made up: so all datagrams of one ClientHello stay together.
struct SteeringProgram {
    /// Where the ID begins in packets with a short header and with a long one, which has the ID's length before it.
    private static let idPlaces = (short: 1, long: 6)

    private var steps: [clinux_filter_step] = []

    /// `slots`: Those that take new connections; without any, the kernel chooses by the client's address.
    init(newConnectionsTo slots: [Int]) {
        let (original, copy) = ConnectionID.checkPlaces
        let long = Self.idPlaces.long
        self.add(CLINUX_LOAD_BYTE, 0)
        self.add(CLINUX_SKIP_IF_ANY, 0x80, ifTrue: 5)
        self.returnSlot(ofIDAt: Self.idPlaces.short)
        self.add(CLINUX_LOAD_BYTE, long - 1)
        self.add(CLINUX_SKIP_IF_EQUAL, ConnectionID.size, ifFalse: 9)
        self.add(CLINUX_LOAD_HALF, long + original)
        self.add(CLINUX_PUT_ASIDE)
        self.add(CLINUX_LOAD_HALF, long + copy)
        self.add(CLINUX_SKIP_IF_SAME, ifFalse: 5)
        self.returnSlot(ofIDAt: long)
        self.add(CLINUX_LOAD_WORD, long + 4)
        self.add(CLINUX_REMAINDER, max(1, slots.count))
        for (index, slot) in slots.enumerated() {
            self.add(CLINUX_SKIP_IF_EQUAL, index, ifFalse: 1)
            self.add(CLINUX_KEEP, slot)
        }
        self.add(CLINUX_KEEP, Int(UInt32.max))
    }

    /// Five steps.
    private mutating func returnSlot(ofIDAt place: Int) {
        self.add(CLINUX_LOAD_BYTE, place + ConnectionID.slotPlaces.mask)
        self.add(CLINUX_PUT_ASIDE)
        self.add(CLINUX_LOAD_BYTE, place + ConnectionID.slotPlaces.slot)
        self.add(CLINUX_DIFFER)
        self.add(CLINUX_RETURN)
    }

    /// `ifTrue`, `ifFalse`: Steps that a comparison skips.
    private mutating func add(_ code: CInt, _ value: Int = 0, ifTrue: UInt8 = 0, ifFalse: UInt8 = 0) {
        self.steps.append(
            clinux_filter_step(
                code: UInt16(code),
                skipped_if_true: ifTrue,
                skipped_if_false: ifFalse,
                value: UInt32(value)
            )
        )
    }

    /// Puts it in force for all sockets of the port that this one has; false when the kernel refuses that.
    func attach(to socket: CInt) -> Bool {
        var steps = self.steps
        return steps.withUnsafeMutableBufferPointer { steps in
            var program = clinux_filter(length: UInt16(steps.count), steps: steps.baseAddress)
            let size = socklen_t(MemoryLayout<clinux_filter>.size)
            return setsockopt(socket, SOL_SOCKET, CLINUX_ATTACH_CHOICE, &program, size) == 0
        }
    }
}
