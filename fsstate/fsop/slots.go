package fsop

// LevelAnySlot is the level from which an ordered request executes in whatever slot it is. At
// earlier levels a replica leaves out those beyond the client_slots of its own cluster.toml.
const LevelAnySlot FeatureLevel = 8
