package main

import "bfsd/internal/test/typecheck/testdata/linuxonly"

func main() { linuxonly.FragmentSize() }
