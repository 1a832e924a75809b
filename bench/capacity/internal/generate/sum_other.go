//go:build !amd64

package generate

func sumWide([][32]byte, []byte) int { return 0 }
