// Package browser drives headless Chromium through the status page of a real cluster. It has tests
// only, and is a package of its own so that make test does not compile the browser's protocol.
package browser
