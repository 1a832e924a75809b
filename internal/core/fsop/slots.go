package fsop

// RulesAnySlot is the version from which an ordered request executes in whatever slot it is. By
// earlier rules a replica leaves out those beyond the client_slots of its own cluster.toml.
const RulesAnySlot Rules = 8

// RulesSlotsStay is the version from which replicas go on serving the slots that the reply table
// has, even if client_slots is lowered. Every replica must do so, or a client of release 0.9 would
// repeat in another slot a change that some of them hold. Caches are not concerned, as with
// RulesRevoked.
const RulesSlotsStay Rules = 9
