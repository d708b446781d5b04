package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestSample mutates a small package, some of whose mutations no test notices.
func TestSample(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	const file = "integration/mutate/testdata/sample/sample.go"
	// The variable "known" stands for equivalent.txt. It excuses one mutation, and has one line
	// that matches none.
	known := "# A reason.\n" + file + " Check: maxSize is a tenth\n" + file + " Check: an old entry\n"
	want := `No mutation is like this line of equivalent.txt: FILE Check: an old entry
FILE:13: size >= instead of > maxSize (no test tries it)
FILE:13: maxSize is 10 times as large
FILE:22: deleted: n++
FILE:29: a == 4 is always true (no test tries it)
FILE:29: a == 4 is always false (no test tries it)
5 of 10 mutations survive.
`
	var out strings.Builder
	const noMoreTests = ""
	if err := mutate(t.Context(), root, choose(filepath.Dir(file), noMoreTests), time.Minute, known, &out); err != nil {
		t.Fatal(err)
	}
	if got := strings.ReplaceAll(out.String(), file, "FILE"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// TestChoose checks which tests run for a path that is given with -only: the tests given with
// -tests, and those of the default part that contains the path, if there is one.
func TestChoose(t *testing.T) {
	t.Parallel()
	for only, want := range map[string]string{
		"gateway/s3/form.go": "gateway/s3/form.go gateway/sigv4 other",
		"pools/":             "pools other",
	} {
		// With -only, choose returns one part. The wanted text has that part's file or directory,
		// and then the directories of its tests.
		p := choose(only, "other")[0]
		if got := strings.Join(append(p.files, p.tests...), " "); got != want {
			t.Errorf("%s: got %s, want %s", only, got, want)
		}
	}
}
