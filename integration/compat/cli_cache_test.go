package compat

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// cliKept is what the programs of a release have printed. They never change, so it holds until the
// tests change. Running them is more than half of the cost of these tests.
type cliKept[T any] struct {
	Tests string // hash of their source
	Value T
}

// cliPlace returns the file for a result in the cache of the user, and the hash of the tests.
func cliPlace(t *testing.T, v *cliVersion, name string) (file, tests string) {
	dir, err := os.UserCacheDir()
	sources, _ := filepath.Glob("cli_*_test.go")
	hash := sha256.New()
	for _, source := range sources {
		text, rerr := os.ReadFile(source)
		err = errors.Join(err, rerr)
		hash.Write(text)
	}
	if err != nil || len(sources) == 0 {
		t.Fatalf("cannot find the cache, or the source of the tests: %v", err)
	}
	return filepath.Join(dir, "ostor", "output-"+v.commit, name+".json"), fmt.Sprintf("%x", hash.Sum(nil))
}

// cliRecall returns what cliKeep has kept. It has nothing for today's programs.
func cliRecall[T any](t *testing.T, v *cliVersion, name string) (value T, ok bool) {
	file, tests := cliPlace(t, v, name)
	var kept cliKept[T]
	if text, err := os.ReadFile(file); err != nil || json.Unmarshal(text, &kept) != nil || kept.Tests != tests {
		return value, false
	}
	return kept.Value, true
}

// cliKeep keeps a result of a release, if the test has not failed. Without it, a run is only
// slower.
func cliKeep[T any](t *testing.T, v *cliVersion, name string, value T) {
	if v.name == cliToday || t.Failed() {
		return
	}
	file, tests := cliPlace(t, v, name)
	text, err := json.Marshal(cliKept[T]{tests, value})
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, text, 0o644)); err != nil {
		t.Logf("cannot keep the output of %s: %v", v.name, err)
	}
}
