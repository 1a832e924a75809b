package world

import (
	"bytes"
	"slices"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/sim"
)

func TestAFileOutlastsAPowerCutAndAChangeOfReplicas(t *testing.T) {
	Run(t, Options{}, func(t *testing.T, w *World) {
		want := bytes.Repeat([]byte("content "), 10_000)
		a, root := w.Gateways[0].Mount()
		file, err := a.WriteFile(w.Context(), root, "file", want, 0o644)
		w.Must(err)
		for _, r := range w.Replicas {
			r.CutPower(0)
		}
		for _, r := range w.Replicas {
			w.Must(r.Start())
		}
		w.Change(append(w.Replicas[:3:3], w.Newcomer(3))...)
		b, _ := w.Gateways[1].Mount()
		if got, err := b.ReadFile(w.Context(), file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the other gateway reads %d bytes that were not written: %v", len(got), err)
		}
		if s := w.AwaitEqual(); s.EpochNumber() != 1 {
			t.Errorf("the replicas are in epoch %d", s.EpochNumber())
		}
	})
}

func TestBareNodesRunAnotherService(t *testing.T) {
	o := Options{Service: sim.KV().New, Cluster: func(c *config.Cluster) { c.Durability = config.Memory }}
	Run(t, o, func(t *testing.T, w *World) {
		w.Replicas[0].Kill()
		_, err := w.Client("user").Invoke(w.Context(), []byte("s key value"), false)
		w.Must(err)
		if s := w.AwaitEqual(); s.View == 0 {
			t.Error("the dead primary was not replaced")
		}
	})
}

func TestTheAgedFilesExceedMemoryAndLieScattered(t *testing.T) {
	Run(t, Options{Stopped: true}, func(t *testing.T, w *World) {
		size := 0
		for _, dir := range w.Aged {
			for _, content := range dir {
				size += len(content)
			}
		}
		if size <= mostMemory {
			t.Errorf("the %d bytes of files fit into memory", size)
		}
		blocks, err := w.Replicas[0].Disk.State().Content.UnsafeGetFileDataBuffer(StoreDir + "/blocks")
		w.Must(err)
		pieces, next := 0, 0
		for page := range slices.Chunk(w.Aged["dir-0"]["large"], 4096) {
			at := bytes.Index(blocks, page)
			if at < 0 {
				t.Fatal("a page is in no block")
			}
			if at != next {
				pieces++
			}
			next = at + len(page)
		}
		if pieces < agedRounds {
			t.Errorf("a large file lies in only %d pieces", pieces)
		}
	})
}
