package nfs4

import (
	"bytes"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// decodeXattrName decodes the name of an extended attribute, and requires that a file can have it.
func (c *compound) decodeXattrName(d *xdr.Decoder) string {
	whole := d.Opaque(anyLen)
	name := string(whole[:min(len(whole), fsop.XattrNameMax+1)])
	if err := fsop.CheckXattrName(name); err != nil {
		c.require(statusOf(err.Status))
	}
	return name
}

// getXattr is GETXATTR (RFC 8276 §8.4.1).
func getXattr(c *compound, d *xdr.Decoder) action {
	name := c.decodeXattrName(d)
	c.willReturn(fsop.XattrValueMax)
	return func() (clients.Status, body) {
		if c.current.pseudo != "" {
			return errNoXattr, nil
		}
		res, result := invoke[*fsop.GetXattrResult](c, &fsop.GetXattr{Object: c.current.handle, Name: name})
		return result, func(e *xdr.Encoder) { e.Opaque(res.Value) }
	}
}

// setXattr is SETXATTR (RFC 8276 §8.4.2).
func setXattr(c *compound, d *xdr.Decoder) action {
	how := d.Uint32()
	if how > uint32(fsop.XattrReplace) { // same numbering
		c.require(errInval)
	}
	name := c.decodeXattrName(d)
	value := d.Opaque(anyLen)
	c.claims.SetAttr(c.target.Entry(name))
	return func() (clients.Status, body) {
		if len(value) > fsop.XattrValueMax {
			return errXattrTooBig, nil
		}
		// The backend may keep the value, and the call's buffer is used again.
		return c.changeXattr(&fsop.SetXattr{Object: c.current.handle, How: fsop.XattrHow(how), Name: name, Value: bytes.Clone(value)})
	}
}

// removeXattr is REMOVEXATTR (RFC 8276 §8.4.4).
func removeXattr(c *compound, d *xdr.Decoder) action {
	name := c.decodeXattrName(d)
	c.claims.SetAttr(c.target.Entry(name))
	return func() (clients.Status, body) {
		return c.changeXattr(&fsop.RemoveXattr{Object: c.current.handle, Name: name})
	}
}

func (c *compound) changeXattr(args fsop.Args) (clients.Status, body) {
	res, result := invoke[*fsop.SetAttrResult](c, args)
	c.current.attr = res.Wcc.After
	return result, func(e *xdr.Encoder) { encodeChange(e, res.Wcc) }
}

const (
	// xattrListSize is what a list takes without names: cookie, count and eof.
	xattrListSize = 8 + 4 + 4
	// xattrListMax is the most that the names take.
	xattrListMax = uint32(fsop.XattrsMax * (4 + fsop.XattrNameMax + 3))
)

// listXattrs is LISTXATTRS (RFC 8276 §8.4.3). A cookie counts the names before it.
func listXattrs(c *compound, d *xdr.Decoder) action {
	cookie, most := d.Uint64(), min(d.Uint32(), xattrListSize+xattrListMax)
	c.willReturn(most)
	return func() (clients.Status, body) {
		if cookie > fsop.XattrsMax {
			return errBadCookie, nil
		}
		var names []string
		if c.current.pseudo == "" {
			res, result := invoke[*fsop.ListXattrsResult](c, &fsop.ListXattrs{Object: c.current.handle})
			if result != ok {
				return result, nil
			}
			names = res.Names[min(int(cookie), len(res.Names)):]
		}
		count := fitting(names, min(int(most), c.room(c.index+1)-8)-xattrListSize)
		if count == 0 && len(names) > 0 {
			// Linux 6.1 counts the names alone, and would fail with a buffer of just the right size.
			if count = fitting(names[:1], int(most)); count == 0 {
				return errTooSmall, nil
			}
		}
		return ok, func(e *xdr.Encoder) {
			e.Uint64(cookie + uint64(count))
			e.Uint32(uint32(count))
			for _, name := range names[:count] {
				e.String(name)
			}
			e.Bool(count == len(names))
		}
	}
}

// fitting returns how many of the names can be encoded in so many bytes.
func fitting(names []string, space int) int {
	for i, name := range names {
		if space -= 4 + (len(name)+3)&^3; space < 0 {
			return i
		}
	}
	return len(names)
}
