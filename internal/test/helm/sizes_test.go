package helm_test

import (
	"strings"

	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
)

// sizeVolumes follows the manual to a class with a size, and grows one of two volumes. It stands in
// for csi-driver-nfs, which makes a directory with the volume's name in the share of the class.
func sizeVolumes(k *kubelet) {
	t, ctx := k.t, k.t.Context()
	const operator = "export BFSD_CONFIG=~/bfsd-cluster/cluster.toml\n"
	client := k.nfs("node-1")
	mkdir := func(parent, name string) {
		dir, err := client.Mount(ctx, parent)
		kit.Must(t, err)
		_, err = client.Mkdir(ctx, dir, name, nfs3.Sattr{Mode: new(uint32(0o755))})
		kit.Must(t, err)
	}
	mkdir("/", "volumes")
	mkdir("/volumes", "1gi")
	mkdir("/volumes", "10gi")
	k.run(operator + documented(t, "sizes"))

	var class struct{ Parameters map[string]string }
	k.get("/apis/storage.k8s.io/v1/storageclasses/bfsd-1gi", &class)
	if class.Parameters["mountPermissions"] != "0777" {
		t.Errorf("only root can write a claim's directory: %v", class.Parameters)
	}
	share := class.Parameters["share"]
	mkdir(share, "pvc-grown")
	mkdir(share, "pvc-other")
	k.run(strings.NewReplacer("name: shared", "name: uploads", "storageClassName: bfsd", "storageClassName: bfsd-1gi\n  volumeName: pvc-grown").
		Replace(documented(t, "claim")))
	k.run(operator + documented(t, "enlarge"))

	for volume, want := range map[string]uint64{"pvc-grown": 5 << 30, "pvc-other": 1 << 30} {
		dir, err := client.Mount(ctx, share+"/"+volume)
		kit.Must(t, err)
		stat, err := client.FSStat(ctx, dir)
		kit.Must(t, err)
		if stat.TBytes != want {
			t.Errorf("the volume %s has %d bytes, want %d", volume, stat.TBytes, want)
		}
	}
}
