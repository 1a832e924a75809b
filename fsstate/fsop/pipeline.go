package fsop

import "encoding/binary"

// LevelSpace is the level from which
//
//   - a Write that does not fit says how much of it would, and a CopyRange copies what fits,
//   - an Arrival may have a Pipeline,
//   - a truncated file can grow back on a full file system (inodes/regrow.go),
//   - a user's quota does not stop other users in that user's directories,
//   - SumUsage exists.
//
// A Write stays all or nothing, so caches are not concerned, as with LevelRevoked.
const LevelSpace FeatureLevel = 8

// Pipeline is the predecessor of Order. Nothing sends it, but logs and a primary of release 0.11 may
// order it. It comes with the first attempt of a Write that may overtake others. If the Write would
// extend the file past them, it reserves their space, so that none can fail and leave a hole. If it
// cannot, it fails for lack of space.
//
// The duplicate-request cache keeps no such failure, because the front end tries again in order.
type Pipeline struct {
	// Earlier has the ranges of the unfinished writes that arrived before this one. They ascend,
	// do not overlap, and end at the Write's offset at the latest.
	Earlier []Range
}

// Range is the bytes of a file from From up to End.
type Range struct{ From, End uint64 }

// PipelineMax bounds the ranges of a Pipeline, and so the work of a Write.
const PipelineMax = 64

// pipelineMark begins a pipeline, which precedes the rest of its arrival. The number of ranges (1)
// follows, and then each one's distance from the last and its length, as varints.
const pipelineMark = 0xc4

func (p *Pipeline) appendTo(b []byte) []byte {
	if p == nil {
		return b
	}
	b = append(b, pipelineMark, byte(len(p.Earlier)))
	at := uint64(0)
	for _, r := range p.Earlier {
		b = binary.AppendUvarint(b, r.From-at)
		b = binary.AppendUvarint(b, r.End-r.From)
		at = r.End
	}
	return b
}

// cutPipeline returns b unless b begins with a pipeline whose ranges end within SizeMax. It stores as
// many of them as fit into earlier.
func cutPipeline(b []byte, earlier []Range) (rest []byte) {
	if len(b) < 2 || b[0] != pipelineMark || b[1] > PipelineMax {
		return b
	}
	rest = b[2:]
	at := uint64(0)
	for i := range int(b[1]) {
		var r Range
		for _, bound := range []*uint64{&r.From, &r.End} {
			step, n := binary.Uvarint(rest)
			if n <= 0 || step > SizeMax-at {
				return b
			}
			at += step
			*bound, rest = at, rest[n:]
		}
		if i < len(earlier) {
			earlier[i] = r
		}
	}
	return rest
}

// LacksSpace reports whether a status stands for a full file system or a quota.
func LacksSpace(s Status) bool { return s == ENOSPC || s == EDQUOT }

// WriteWhatFits runs a Write, or else as much of its beginning as fits. It returns the last result,
// and the refusal that has cut the Write short, or OK.
//
// A short write leaves no free page. Otherwise a file's last, smaller write could succeed, and
// give the file its full length around a hole.
func WriteWhatFits(w *Write, run func(Args) (Result, error)) (r *WriteResult, cut Status, err error) {
	for {
		result, err := run(w)
		if err != nil {
			return nil, cut, err
		}
		r = result.(*WriteResult)
		if !LacksSpace(r.Status) {
			return r, cut, nil
		}
		cut = r.Status
		if r.Count == 0 || int(r.Count) >= len(w.Data) {
			return r, cut, nil
		}
		w = &Write{Object: w.Object, Offset: w.Offset, Data: w.Data[:r.Count]}
	}
}
