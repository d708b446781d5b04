package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// result is a test that passed or was skipped.
type result struct {
	Test    string // the package, a space, and the name
	Skipped bool   `json:",omitempty"`
	Sampled bool   `json:",omitempty"` // the test has tried only a sample of its cases
	Reason  string `json:",omitempty"` // the last line that a skipped test printed
}

// record writes the results of one run to a new file in dir.
func record(dir string, results []result) error {
	f, err := os.CreateTemp(dir, "")
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(results), f.Close()); err != nil {
		return err
	}
	// Give the file its final name only when it is complete, because other runs may read the
	// directory at any time.
	return os.Rename(f.Name(), f.Name()+".json")
}

// readNotes returns the results of all runs.
func readNotes(dir string) (all []result, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var results []result
		if err := json.Unmarshal(b, &results); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, results...)
	}
	return all, nil
}
