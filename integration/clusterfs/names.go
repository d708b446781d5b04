//go:build linux

package main

import "fmt"

// changeNames makes a directory, renames a file and removes a file on the mount, and then syncs
// only the directory that has these names. ostor relies on such a sync to make names durable. Call
// it on quiet storage. Under load, a file system that ignores the sync of a directory can pass by
// luck, because the next sync of any file usually commits the whole journal of a disk.
func (fs *filesystem) changeNames() error {
	const script = `rm -rf "$0"; mkdir "$0"; cd "$0"; echo 1 >old; echo 2 >removed; sync old removed . ..
		mkdir made; mv old renamed; rm removed; sync .`
	const host = 0
	_, err := fs.runAt(host, hangTimeout, "sh", "-ec", script, fs.mount(host)+"/names")
	return err
}

// checkNames returns an error unless the changes of changeNames have survived a power cut. Only the
// new directory and the renamed file may be there.
func (fs *filesystem) checkNames() error {
	const host = 0
	got, err := fs.runAt(host, timeout, "sh", "-ec", `cd "$0"; echo *`, fs.mount(host)+"/names")
	if err != nil {
		return err
	}
	if want := "made renamed"; got != want {
		return fmt.Errorf("a directory that was synced has the names %q after the cut, want %q", got, want)
	}
	return nil
}
