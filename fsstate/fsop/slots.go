package fsop

// LevelAnySlot is the version from which an ordered request executes in whatever slot it is. By
// earlier rules a replica leaves out those beyond the client_slots of its own cluster.toml.
const LevelAnySlot FeatureLevel = 8
