// Package lint checks project rules that a compiler cannot, as ordinary Go tests: allowed imports
// (ARCHITECTURE.md, "The tree"), determinism, one step to a line, pages without history or earlier
// releases, the files that package comments name, and sentences that start with the noun that acts.
// Each rule is a function that reports violations. One test runs it over the tree, another over an
// example that breaks it, so a rule that misses violations fails too.
package lint
