// Package fsop defines the file system's operations and results, their limits, their one encoding,
// and the feature levels. Package fsstate exports these names to other programs.
//
// It owns no keys and knows no state: what it refuses, every replica refuses. An exported method of
// one of its types is part of fsstate's API, so what only the tables need is a function.
//
// Start reading at op.go and result.go. operations.go has a row for each kind.
package fsop
