// Package statuspage is a web page for monitoring a cluster: what bfsd doctor finds, replicas,
// gateways, snapshots, load and recent events. Every replica and every
// gateway serves it. While somebody watches, the serving process queries the replicas at their
// status addresses, so a browser needs only one address.
//
// Every value comes from a replica that may be faulty: answers are limited in size, and text is
// inserted as text, never as markup. The page changes nothing, and loads nothing from elsewhere.
// Other hosts see names only with a token (names.go).
//
// The verdict is that of bfsd status and bfsd doctor: it comes from Diagnose. References in findings
// lead to the manual, which the same address serves (manual.go).
//
// The package knows neither NFS nor the process that serves the page. Start reading at page.go for
// the served files, or at picture.go for how answers are combined.
//
// # Reasons
//
// The Content-Security-Policy allows no address but the page's own. Numbers that compare replicas
// are medians, or what f+1 say.
//
// # The diagram
//
// The page at /diagram draws the messages of the latest request and view change. Each replica
// records them always (replica/observe/flow.go). diagram.go chooses one that f+1 replicas report
// alike, sighting.go checks their reports, and exchange.go matches sent messages with received ones.
package statuspage
