package lease

// pause is the back-off for an object that others keep changing. Learning it costs a call, a recall
// and a delay of the next writer. So after its watch has ended, the client reads it without a watch
// for a while. That time grows if the watch has saved no call, and shrinks if it has.
type pause struct {
	length int64
	until  int64
}

const (
	// A pause is between a term / pauseMin and pauseMax terms long.
	pauseMin    = 32
	pauseMax    = 16
	pauseFactor = 6
)

func (p *pause) begin(now, term int64, paid bool) {
	p.length = max(p.length, term/pauseMin)
	if paid {
		p.length = max(p.length/pauseFactor, term/pauseMin)
	} else {
		p.length = min(pauseFactor*p.length, pauseMax*term)
	}
	p.until = now + p.length
}

// Contended reports whether others have changed an object lately, and so may again.
func (h *Holder) Contended(o Object, now int64) bool {
	e := h.known[o]
	return e != nil && now < e.contended
}
