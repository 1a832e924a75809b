package worlds

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"bfsd/internal/test/world"
)

const (
	burstMax = 8 // WRITEs in flight

	// burstGap lies between the WRITEs of a burst. Simulated time passes only when all goroutines wait,
	// so they leave in order. All arrive before a replica can have answered the first.
	burstGap = time.Microsecond
)

// writeRange is a part of a file that a client's page cache sends in one WRITE.
type writeRange struct {
	offset  int
	data    []byte
	written int   // bytes that the server has confirmed
	err     error // why the rest is not written
}

// drawRanges cuts the end of a file into ranges. Those above 16 KiB pass through a carrier, so
// others overtake them.
func drawRanges(rng *rand.Rand, content []byte, from int) (ranges []*writeRange) {
	for from < len(content) {
		end := from + world.Span(rng, pageSize, 64<<10)
		if rng.IntN(4) != 0 {
			end -= end % pageSize
		}
		end = min(end, len(content))
		ranges = append(ranges, &writeRange{offset: from, data: content[from:end]})
		from = end
	}
	return ranges
}

// sendBurst has all ranges in flight at once, and waits for their results.
func sendBurst(ctx context.Context, f openFile, ranges []*writeRange) {
	var calls sync.WaitGroup
	for _, r := range ranges {
		calls.Go(func() { r.err = r.send(ctx, f) })
		time.Sleep(burstGap)
	}
	calls.Wait()
}

// send sends the rest again after a short count, as Linux does.
func (r *writeRange) send(ctx context.Context, f openFile) error {
	for r.written < len(r.data) {
		rest := r.data[r.written:]
		count, err := f.writeAt(ctx, r.offset+r.written, rest)
		if err != nil {
			return err
		}
		if count == 0 || count > len(rest) {
			return fmt.Errorf("a write of %d bytes gets the count %d", len(rest), count)
		}
		r.written += count
	}
	return nil
}

func (r *writeRange) failed() bool { return r.err != nil }

// appendTo adds the confirmed bytes to a file that ends at or before the range.
func (r *writeRange) appendTo(content []byte) []byte {
	if r.written == 0 {
		return content
	}
	content = append(content, make([]byte, r.offset-len(content))...)
	return append(content, r.data[:r.written]...)
}

func (r *writeRange) String() string {
	return fmt.Sprintf("(%d of %d at %d)", r.written, len(r.data), r.offset)
}
