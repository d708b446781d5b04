package stall

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// TestOneCallHangsForEachPath checks that while one call hangs, further calls for its path fail at
// once and do not run. Other paths must still work, and so must this one when the call has
// returned.
func TestOneCallHangsForEachPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := make(chan struct{}) // closed when the file system answers again
		calls := 0
		read := func() (int, error) {
			calls++
			<-back
			return 7, nil
		}

		// The first call times out after 2 s, and the second adds nothing to that time.
		began := time.Now()
		first := Begin("/nas/key", read)
		if _, err := first.Wait(); !errors.Is(err, ErrNoAnswer) {
			t.Errorf("the first call returns %v", err)
		}
		if _, err := Call("/nas/key", read); !errors.Is(err, ErrNoAnswer) || time.Since(began) != 2*time.Second {
			t.Errorf("the second call returns %v after %v", err, time.Since(began))
		}
		mistake := errors.New("a mistake")
		if err := Do("/etc/key", func() error { return mistake }); !errors.Is(err, mistake) {
			t.Errorf("another path returns %v", err)
		}

		// The file system answers again.
		close(back)
		if n, err := first.Result(); n != 7 || err != nil || calls != 1 {
			t.Errorf("the late result is %d, %v after %d calls", n, err, calls)
		}
		if n, err := Call("/nas/key", read); n != 7 || err != nil {
			t.Errorf("when the file system is back: %d, %v", n, err)
		}
	})
}

// TestChildGetsNoFileThatHangs checks that BeforeExec waits for a short call on a file. If the call
// hangs, BeforeExec must replace the file's descriptor by /dev/null, and the call must fail.
func TestChildGetsNoFileThatHangs(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "pack"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	synctest.Test(t, func(t *testing.T) {
		for _, lasts := range []time.Duration{time.Second, time.Hour} {
			result := make(chan error)
			go func() {
				result <- WithFile(f, func() error {
					time.Sleep(lasts)
					return nil
				})
			}()
			synctest.Wait()
			BeforeExec()
			info, err := f.Stat()
			if err != nil {
				t.Fatal(err)
			}
			err = <-result
			hangs := lasts == time.Hour
			evicted := !info.Mode().IsRegular()
			if evicted != hangs || errors.Is(err, ErrNoAnswer) != hangs {
				t.Errorf("a call of %v returns %v, and its descriptor has the mode %v", lasts, err, info.Mode())
			}
		}
	})
}
