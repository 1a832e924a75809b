package fsstate

func (w *world) setXattr(h Handle, name, value string) {
	w.Helper()
	must[*SetAttrResult](w, superuser, &SetXattr{Object: h, Name: name, Value: []byte(value)})
}

func (w *world) xattrs(h Handle) map[string]string {
	w.Helper()
	all := map[string]string{}
	for _, name := range must[*ListXattrsResult](w, superuser, &ListXattrs{Object: h}).Names {
		all[name] = string(must[*GetXattrResult](w, superuser, &GetXattr{Object: h, Name: name}).Value)
	}
	return all
}
