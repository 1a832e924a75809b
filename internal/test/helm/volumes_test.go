package helm_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/test/kit"
)

type volume struct {
	Name      string
	ConfigMap *struct{ Name string }
	Secret    *struct {
		SecretName  string
		DefaultMode os.FileMode
		Optional    bool
	}
	PersistentVolumeClaim *struct{ ClaimName string }
	EmptyDir              *struct{}
}

// volumes returns the pod's volumes by their directories.
func (s *sandbox) volumes() map[string]volume {
	spec, volumes := s.pod.Spec, map[string]volume{}
	for _, mount := range spec.Containers[0].VolumeMounts {
		i := slices.IndexFunc(spec.Volumes, func(v volume) bool { return v.Name == mount.Name })
		volumes[filepath.Join(s.root, mount.MountPath)] = spec.Volumes[i]
	}
	return volumes
}

// mountDisks prepares the writable volumes of a new pod.
func (k *kubelet) mountDisks(s *sandbox) {
	for dir, v := range s.volumes() {
		switch {
		case v.EmptyDir != nil:
			kit.Must(k.t, cmp.Or(os.RemoveAll(dir), os.Mkdir(dir, 0o777), os.Chmod(dir, 0o777)))
			k.applyFSGroup(s, dir, "rw")
		case v.PersistentVolumeClaim != nil:
			k.mountClaim(s, dir, v.PersistentVolumeClaim.ClaimName)
		case v.ConfigMap == nil && v.Secret == nil:
			k.t.Fatalf("the volume %s has an unknown type", v.Name)
		}
	}
}

// mountClaim acts as Kubernetes 1.31 does with an ext4 disk, whose CSI driver has the default
// fsGroupPolicy (pkg/volume/csi/csi_mounter.go).
func (k *kubelet) mountClaim(s *sandbox, dir, name string) {
	var claim struct {
		Metadata struct{ UID string }
		Spec     struct{ AccessModes []string }
	}
	k.get(core+"persistentvolumeclaims/"+name, &claim)
	fresh := claim.Metadata.UID != s.claim
	if fresh {
		kit.Must(k.t, cmp.Or(os.RemoveAll(dir), os.Mkdir(dir, 0o755), os.Mkdir(dir+"/lost+found", 0o700)))
		s.claim = claim.Metadata.UID
	}
	once := s.pod.Spec.SecurityContext.FSGroupChangePolicy == "OnRootMismatch"
	if slices.Contains(claim.Spec.AccessModes, "ReadWriteOnce") && (fresh || !once) {
		k.applyFSGroup(s, dir, "rw")
	}
}

// applyFSGroup gives the pod's group access to all files of a volume (pkg/volume/volume_linux.go).
func (k *kubelet) applyFSGroup(s *sandbox, dir, access string) {
	k.run(fmt.Sprintf("cd %q; chgrp -hR %d .; chmod -R ug+%s .; find . -type d -exec chmod ug+x,g+s {} +",
		dir, s.pod.Spec.SecurityContext.FSGroup, access))
}

// project brings a pod's ConfigMaps and Secrets up to date. A kubelet does so before the pod starts,
// and then about once a minute.
func (k *kubelet) project(s *sandbox) {
	for dir, v := range s.volumes() {
		switch {
		case v.ConfigMap != nil:
			var files struct{ Data map[string]string }
			k.get(core+"configmaps/"+v.ConfigMap.Name, &files)
			publish(k, s, dir, files.Data, 0o644)
		case v.Secret != nil:
			var files struct{ Data map[string][]byte }
			path := core + "secrets/" + v.Secret.SecretName
			if code, _ := k.call(http.MethodGet, path, ""); code != http.StatusNotFound || !v.Secret.Optional {
				k.get(path, &files)
			}
			publish(k, s, dir, files.Data, v.Secret.DefaultMode)
		}
	}
}

// publish replaces all files of a volume at once: each is a symbolic link through the link ..data.
func publish[T string | []byte](k *kubelet, s *sandbox, dir string, files map[string]T, mode os.FileMode) {
	version := ".." + rand.Text()
	kit.Must(k.t, os.MkdirAll(filepath.Join(dir, version), 0o755))
	for name, content := range files {
		kit.Write(k.t, filepath.Join(dir, version, name), string(content), mode)
	}
	k.applyFSGroup(s, dir, "r")
	link := func(target, name string) {
		kit.Must(k.t, cmp.Or(os.Symlink(target, dir+"/..new"), os.Rename(dir+"/..new", filepath.Join(dir, name))))
	}
	link(version, "..data")
	for name := range files {
		link("..data/"+name, name)
	}
	entries, err := os.ReadDir(dir)
	kit.Must(k.t, err)
	for _, e := range entries {
		if _, ok := files[e.Name()]; !ok && e.Name() != version && e.Name() != "..data" {
			kit.Must(k.t, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
}
