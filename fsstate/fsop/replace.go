package fsop

// LevelReplace is the level from which replacing a file, by a rename or in place, is not refused
// halfway for lack of space:
//
//   - a rename that replaces a file needs no space and no quota, even if the client has first
//     renamed that file to ".nfs…" (inodes/vacated.go),
//   - the SETATTR that completes an exclusive CREATE needs no space,
//   - a large file cannot use up the margin in which truncated files grow back, and a truncated
//     file can grow back above a quota (inodes/regrow.go).
//
// Caches are not concerned, as with LevelRevoked.
const LevelReplace FeatureLevel = 9
