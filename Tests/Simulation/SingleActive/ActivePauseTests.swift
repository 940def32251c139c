import Health
import Testing

@Suite("One active backend after a pause")
struct ActivePauseTests {
    private let members = ["a", "b"].map { ActiveReport.Member(name: $0, epoch: 1) }
    private var machines = [ActiveStateMachine(), ActiveStateMachine()]
    private var now = Duration.zero

    private func gate(_ node: Int) -> ActiveGate { machines[node].pools["db"]?.gate ?? ActiveGate() }

    private mutating func run(_ nodes: [Int], steps: Int, first: BackendState) {
        for _ in 0..<steps {
            now += .milliseconds(100)
            for node in nodes {
                let votes = [ActiveReport.Vote("first", first), ActiveReport.Vote("second", .up)]
                var input = ActiveStateMachine.Input(pool: "db", votes: votes, failsBack: false, drainTime: .zero)
                input.onlyBackend = gate(node).backend
                machines[node].setMembers(local: members[node], others: [members[1 - node]], now: now)
                for member in machines[node].step([input], now: now, unixMilliseconds: 1_800_000_000_000) {
                    let (request, response) = (machines[node].report, machines[1 - node].report)
                    if nodes.count == 2 { machines[1 - node].receive(request, now: now) }
                    machines[node].requestEnded(to: member, response: nodes.count == 2 ? response : nil, now: now)
                }
            }
        }
    }

    @Test(arguments: [0, 1]) mutating func a_paused_node_does_not_use_the_replaced_backend(paused: Int) {
        run([0, 1], steps: 30, first: .up)
        #expect(gate(paused).backend == "first" && !gate(paused).isExpired(now: now))
        run([1 - paused], steps: 60, first: .down)
        #expect(gate(1 - paused).backend == "second")
        #expect(gate(paused).isExpired(now: now))
        run([paused], steps: 5, first: .up)
        #expect(gate(paused).phase == .closing)
        run([0, 1], steps: 10, first: .up)
        #expect(gate(paused).backend == "second" && gate(paused).phase == .open)
    }
}
