package replica

// Stored says that States has a newer checkpoint. The next Tick would notice that, too.
func (d *Driver) Stored() {}
