/// The status of a Gateway API object.
///
/// Other controllers may write parts of it.
protocol GatewayAPIStatus: Codable, Equatable, Sendable {
    /// Merges this status into the current one.
    ///
    /// Returns nil if nothing changes.
    func mergedStatus(_ current: Self?, with context: GatewayStatusUpdateContext) -> Self?
}

struct StatusCondition: Codable, Equatable, Sendable {
    var type: String
    var status: String
    var reason: String
    var message: String
    var observedGeneration: Int?
    var lastTransitionTime: String?

    private enum CodingKeys: String, CodingKey {
        case type, status, reason, message, observedGeneration, lastTransitionTime
    }

    /// Creates a Gateway API status condition that is true unless there is an error.
    init(_ type: String, unless validationError: GatewayError?) {
        self.init(type, isTrue: validationError == nil, validationError ?? GatewayError(type, ""))
    }

    init(_ type: String, isTrue: Bool, _ why: GatewayError) {
        (self.type, status, reason, message) = (type, isTrue ? "True" : "False", why.reason, why.message)
    }
}

/// The controller name, observed generation and time to record in Gateway API status conditions.
struct GatewayStatusUpdateContext {
    var controllerName: String
    var generation: Int?
    /// The RFC 3339 timestamp to record as `lastTransitionTime` in conditions that change.
    var timestamp: String

    /// The status condition types that Apus writes; all other conditions are left unchanged.
    private static let managedConditionTypes = [
        "Accepted", "Programmed", "ResolvedRefs", "Conflicted", "PartiallyInvalid", "OverlappingTLSConfig",
        "InsecureFrontendValidationMode", "SupportedVersion",
    ]

    /// Replaces the current conditions, keeping the transition time of those whose status is unchanged.
    func mergedConditions(_ wanted: [StatusCondition], replacing current: [StatusCondition]?) -> [StatusCondition] {
        let own = wanted.map { condition in
            var condition = condition
            let same = current?.first { $0.type == condition.type && $0.status == condition.status }
            (condition.observedGeneration, condition.lastTransitionTime) = (
                generation, same?.lastTransitionTime ?? timestamp
            )
            return condition
        }
        guard let current else { return own }
        // Update in place, because the conditions of other controllers must not be reordered.
        let kept = current.compactMap { old in
            Self.managedConditionTypes.contains(old.type) ? own.first { $0.type == old.type } : old
        }
        return kept + own.filter { new in !current.contains { $0.type == new.type } }
    }

    /// Replaces this controller's entries in a shared status list, and appends those that are new.
    ///
    /// Entries keep their order, or Apus and a controller that sorts the list would rewrite it forever.
    func mergedEntries<Entry>(
        _ wanted: [Entry],
        into current: [Entry],
        controller: (Entry) -> String,
        reference: (Entry) -> ObjectReference
    ) -> [Entry] {
        var merged: [Entry] = []
        var remaining = wanted
        for entry in current {
            if controller(entry) != controllerName {
                merged.append(entry)
            } else if let index = remaining.firstIndex(where: { reference($0) == reference(entry) }) {
                merged.append(remaining.remove(at: index))
            }
        }
        return merged + remaining
    }
}

struct GatewayClassStatus: GatewayAPIStatus {
    var conditions: [StatusCondition]?
    var supportedFeatures: [Feature]?

    private enum CodingKeys: String, CodingKey { case conditions, supportedFeatures }

    struct Feature: Codable, Equatable {
        var name: String

        private enum CodingKeys: String, CodingKey { case name }
    }

    func mergedStatus(_ current: Self?, with context: GatewayStatusUpdateContext) -> Self? {
        var next = self
        next.conditions = context.mergedConditions(conditions ?? [], replacing: current?.conditions)
        // Older Gateway API CRDs discard `supportedFeatures`, so its absence does not count as a change.
        let hasFeatures = current?.supportedFeatures ?? supportedFeatures == supportedFeatures
        return next.conditions == current?.conditions && hasFeatures ? nil : next
    }
}

struct GatewayStatus: GatewayAPIStatus {
    var addresses: [Address]?
    var conditions: [StatusCondition]?
    var listeners: [Listener]?

    private enum CodingKeys: String, CodingKey { case addresses, conditions, listeners }

    struct Address: Codable, Equatable {
        var type: String?
        var value: String?

        private enum CodingKeys: String, CodingKey { case type, value }
    }

    struct Listener: Codable, Equatable {
        var name: String
        var supportedKinds: [Gateway.RouteKind]?
        var attachedRoutes: Int
        var conditions: [StatusCondition]

        private enum CodingKeys: String, CodingKey { case name, supportedKinds, attachedRoutes, conditions }
    }

    func mergedStatus(_ current: Self?, with context: GatewayStatusUpdateContext) -> Self? {
        var next = self
        next.conditions = context.mergedConditions(conditions ?? [], replacing: current?.conditions)
        next.listeners = listeners?.map { listener in
            var listener = listener
            let known = current?.listeners?.first { $0.name == listener.name }
            listener.conditions = context.mergedConditions(listener.conditions, replacing: known?.conditions)
            return listener
        }
        return next == current ? nil : next
    }
}

struct RouteStatus: GatewayAPIStatus {
    var parents: [Parent]

    private enum CodingKeys: String, CodingKey { case parents }

    struct Parent: Codable, Equatable {
        var parentRef: ObjectReference
        var controllerName: String
        var conditions: [StatusCondition]?

        private enum CodingKeys: String, CodingKey { case parentRef, controllerName, conditions }
    }

    func mergedStatus(_ current: Self?, with context: GatewayStatusUpdateContext) -> Self? {
        let all = current?.parents ?? []
        let known = all.filter { $0.controllerName == context.controllerName }
        let own = parents.map { parent in
            var parent = parent
            let same = known.first { $0.parentRef == parent.parentRef }
            parent.conditions = context.mergedConditions(parent.conditions ?? [], replacing: same?.conditions)
            return parent
        }
        let next = context.mergedEntries(own, into: all, controller: \.controllerName, reference: \.parentRef)
        return next == all ? nil : Self(parents: next)
    }
}
