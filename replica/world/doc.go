// Package world is empty, and stays because it was released. Its tests of whole clusters under
// faults are in bfsd/internal/test/worlds.
package world
