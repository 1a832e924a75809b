package doctor

import (
	"cmp"

	"bfsd/internal/base/terminal"
	"bfsd/replica/observe"
)

// writeOnce says how many exports are write-once. Status ports need no key, so they name no paths.
func (x *examination) writeOnce(s Report) {
	files, flag := cmp.Or(s.files(), new(observe.FileUse)), " --config "+terminal.Quote(x.Config)
	if files.WriteOnceDirs == 0 {
		return
	}
	x.ok("archive", "sealed files are protected in %s; bfsd export-policy show has the paths and times", terminal.Count(files.WriteOnceDirs, "write-once export"))
	if n := files.UnlimitedWriteOnceDirs; n > 0 {
		x.find(Warning, "archive", "Set one with bfsd quota set --export PATH --max-bytes SIZE --max-files N. To see where: bfsd export-policy show"+flag,
			"no quota limits %s, so one client can fill the file system with files that nobody can remove", terminal.Count(n, "write-once export"))
	}
}
