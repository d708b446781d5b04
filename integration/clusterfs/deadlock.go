//go:build linux

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend"
)

// checkNoDeadlock checks that fsbackend can read files on one mount while another mount opens them
// for writing. If it read through the page cache, ceph-fuse would deadlock within a few dozen
// files.
func checkNoDeadlock(writerMount, readerMount string) error {
	writer, err := fsbackend.NewOS(writerMount)
	if err != nil {
		return err
	}
	reader, err := fsbackend.NewOS(readerMount)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	// If a read hangs, this goroutine stays until the program exits.
	go func() {
		var files errgroup.Group
		files.SetLimit(4)
		for i := range 100 {
			files.Go(func() error { return readWhileOpened(writer, reader, fmt.Sprint("deadlock", i)) })
		}
		ended <- files.Wait()
	}()
	select {
	case err := <-ended:
		return err
	case <-time.After(timeout):
		return errors.New("a read hangs since another host has opened its file")
	}
}

// readWhileOpened creates a file on the writer's mount. It then reads the file on the reader's
// mount, while the writer opens and writes it again.
func readWhileOpened(writer, reader fsbackend.FS, name string) error {
	const size = 4 << 20
	// writeLastByte takes the result of opening the file. It writes the file's last byte, syncs it,
	// and closes it.
	writeLastByte := func(f fsbackend.File, err error) error {
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte{1}, size-1); err != nil {
			return err
		}
		return f.Sync()
	}
	if err := writeLastByte(writer.Create(name)); err != nil {
		return err
	}
	f, err := reader.OpenRead(name)
	if err != nil {
		return err
	}
	defer f.Close()
	var both errgroup.Group
	both.Go(func() error {
		// Open the file at a random moment, so that some opens come while the read is under way.
		time.Sleep(rand.N(20 * time.Millisecond))
		return writeLastByte(writer.Open(name))
	})
	both.Go(func() error {
		_, err := f.ReadAt(make([]byte, size), 0)
		return err
	})
	return both.Wait()
}
