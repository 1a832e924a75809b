package nfs4

import (
	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// seek is SEEK (RFC 7862 §15.11). If no data follow it fails with NXIO, as on Linux's server: older
// clients ignore sr_eof, and would take the end of the file for data.
func seek(c *compound, d *xdr.Decoder) action {
	const hole = 1
	id, offset, what := decodeStateID(d), d.Uint64(), d.Uint32()
	return func() (clients.Status, body) {
		if what > hole {
			return errUnionNotSupp, nil
		}
		if _, result := c.mayUse(id, shareRead); result != ok {
			return result, nil
		}
		res, result := invoke[*fsop.SeekResult](c, &fsop.Seek{Object: c.current.handle, Offset: offset, Hole: what == hole})
		return c.notRegular(result), func(e *xdr.Encoder) {
			e.Bool(res.EOF)
			e.Uint64(res.Offset)
		}
	}
}

// allocate is ALLOCATE (RFC 7862 §15.1).
func allocate(c *compound, d *xdr.Decoder) action {
	id, offset, length := decodeStateID(d), d.Uint64(), d.Uint64()
	c.claims.Write(c.target, offset, length)
	return func() (clients.Status, body) {
		_, result := c.changeRange(id, &fsop.Allocate{Object: c.current.handle, Offset: offset, Length: length})
		return result, nil
	}
}

// deallocate is DEALLOCATE (RFC 7862 §15.4).
func deallocate(c *compound, d *xdr.Decoder) action {
	id, offset, length := decodeStateID(d), d.Uint64(), d.Uint64()
	c.claims.Write(c.target, offset, length)
	return func() (clients.Status, body) {
		_, result := c.changeRange(id, &fsop.Deallocate{Object: c.current.handle, Offset: offset, Length: length})
		return result, nil
	}
}

// changeRange changes the current file under a stateid, by the rules of WRITE.
func (c *compound) changeRange(id clients.StateID, args fsop.Args) (count uint64, result clients.Status) {
	under, result := c.mayUse(id, shareWrite)
	if result != ok {
		return 0, result
	}
	res, result := writeUnder[*fsop.RangeResult](c, under, args)
	if result != ok {
		return 0, c.notRegular(result)
	}
	c.current.attr = res.Wcc.After
	return res.Count, ok
}
