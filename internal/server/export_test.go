package server

const (
	StallLooks  = stallLooks
	UpkeepPause = upkeepPause
)
