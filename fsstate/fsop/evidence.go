package fsop

// LevelEvidence is the level from which
//
//   - a backup key may compare snapshots (DiffSnapshots, ListNames),
//   - DiffPath exists,
//   - the audit log outlives a rebuild from a backup (rebuild.go).
//
// Caches are not concerned.
const LevelEvidence FeatureLevel = 11
