package files_test

import (
	"context"
	"fmt"
	"io/fs"
	"log"
	"os"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/files"
)

func Example() {
	if err := greet(os.Getenv("BFSD_CONFIG"), os.Getenv("BFSD_KEY")); err != nil {
		log.Fatal(err)
	}
}

func greet(config, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cluster, err := files.Open(ctx, files.Options{Config: config, Key: key})
	if err != nil {
		return err
	}
	defer cluster.Close()

	me := files.CurrentUser()
	err = util.WriteFile(cluster.Billy(ctx, me), "notes/hello.txt", []byte("hello\n"), 0o666)
	if err != nil {
		return err
	}
	text, err := fs.ReadFile(cluster.FS(ctx, me), "notes/hello.txt")
	fmt.Print(string(text))
	return err
}
