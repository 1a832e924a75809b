// Command report makes an HTML page of benchmark results: tables, plots, and the paper's figures for comparison.
//
// It reads the files that bench/andrew, bench/null and bench/wan write (DIR/summary.json), with the
// types of packages result and measure. The page needs no other file and no network.
//
// Start reading at main.go. read.go parses the files; andrew.go, null.go and wan.go make a section of each; chart.go
// draws their plots, and overview.go the first chart; page.html is the template. manual.go
// writes the tables of the manual.
package main
