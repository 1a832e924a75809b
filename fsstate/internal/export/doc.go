// Package export stores the export policy, and decides by it which caller may use which file.
//
// It owns the keys of layout.PolicyTag. It changes no file, and knows no signatures. The policy in
// force is part of inodes.State, because quotas and snapshots need the export root of an inode.
//
// Start reading at admit.go.
//
// Exports are places in the tree (inodes/region.go). The longest exported path above an object
// decides, at execution time. Handles carry no export, so there is none to forge. Linux's server
// puts the export into the handle and by default does not check it; its check encodes the parent
// directory, which renames break. For this purpose an inode knows the directories of its names (8
// bytes each, more for hard links). Rename and link do not cross exports, as between XFS project
// quotas. The price is a walk to the root for each operation if subdirectories are exported,
// bounded at 2048 levels.
package export
