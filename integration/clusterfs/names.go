//go:build linux

package main

import "fmt"

// changeNames makes a directory, renames a file and removes a file on the mount, and then syncs
// only the directory that has these names. ostor relies on such a sync to make names durable. The
// test does this on quiet storage. Under load, a file system that ignores the sync of a directory
// can pass by luck, because the next sync of any file usually commits the whole journal of a disk.
func (fs *filesystem) changeNames() error {
	const script = `rm -rf "$0"; mkdir "$0"; cd "$0"; echo 1 >old; echo 2 >removed; sync old removed . ..
		mkdir made; mv old renamed; rm removed; sync .`
	_, err := fs.runAt(0, hangTimeout, "sh", "-ec", script, fs.mount(0)+"/names")
	return err
}

// checkNames returns an error unless the changes of changeNames have survived a cut.
func (fs *filesystem) checkNames() error {
	got, err := fs.runAt(0, timeout, "sh", "-ec", `cd "$0"; echo *`, fs.mount(0)+"/names")
	if err != nil {
		return err
	}
	if want := "made renamed"; got != want {
		return fmt.Errorf("a directory that was synced has the names %q after the cut, want %q", got, want)
	}
	return nil
}
