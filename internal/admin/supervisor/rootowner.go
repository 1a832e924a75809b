package supervisor

import (
	"context"
	"os"
	"strconv"

	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// User is the user who started this program, also through sudo.
func User() (uid, gid uint32) {
	uid, gid = uint32(os.Getuid()), uint32(os.Getgid()) // never negative
	sudoUID, err1 := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	sudoGID, err2 := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	if uid != 0 || err1 != nil || err2 != nil {
		return uid, gid
	}
	return uint32(sudoUID), uint32(sudoGID)
}

// giveRoot makes the user who started a cluster the owner of its root directory, if that is root's
// and empty. Otherwise the user could change nothing in the mounted file system.
func giveRoot(ctx context.Context, addr string) error {
	uid, gid := User()
	if uid == 0 {
		return nil
	}
	c, err := nfsclient.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	c = c.As(0, 0)
	root, err := c.Mount(ctx, "/")
	if err != nil {
		return err
	}
	now, err := c.GetAttr(ctx, root)
	if err != nil || now.Attr.UID != 0 || now.Attr.Size != 0 {
		return err
	}
	_, err = c.SetAttr(ctx, root, nfs3.Sattr{UID: &uid, GID: &gid}, nil)
	return err
}
