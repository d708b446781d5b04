// Command history records the usage of a running store as if the hour had ended. A gateway does so
// five minutes after its start at the earliest, which is too late for a test.
//
// The test builds this program with the packages of a release.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"ostor/daemon"
)

func main() {
	mount := os.Getenv("OSTOR_MOUNT")
	config := daemon.Config{Local: os.Getenv("OSTOR_LOCAL_DIR"), Run: os.Getenv("OSTOR_RUN_DIR"),
		Profile: os.Getenv("OSTOR_PROFILE"), RPC: "unix", Log: "error"}
	running, err := daemon.FindRunning(config, mount)
	if err != nil {
		log.Fatal(err)
	}
	env := &daemon.Env{Config: config, Path: mount, FS: running.Store.FS, Log: running.Log}
	later := func() time.Time { return time.Now().Truncate(time.Hour).Add(time.Hour + 3*time.Minute) }
	if err := daemon.NewRecorder(env, running.Topology, "test", later).Record(context.Background()); err != nil {
		log.Fatal(err)
	}
}
