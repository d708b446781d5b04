// Command components says which modules a program of ostor consists of. It writes a bill of
// materials in the format CycloneDX, for scanners, and the licence texts of all modules, which must
// go with the program:
//
//	components -version VERSION -sbom FILE -licences FILE PROGRAM
//
// Run it in the directory of the module. The same program always gives the same files. The command
// fails if it finds no known licence for a module.
package main

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
)

func main() {
	version := flag.String("version", "", "of ostor")
	sbom := flag.String("sbom", "", "bill of materials")
	licences := flag.String("licences", "", "licence texts")
	flag.Parse()
	if flag.NArg() != 1 || *version == "" || *sbom == "" || *licences == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := write(flag.Arg(0), *version, *sbom, *licences); err != nil {
		fmt.Fprintln(os.Stderr, "components:", err)
		os.Exit(1)
	}
}

// component is a module in the program.
type component struct {
	debug.Module
	licences []string // SPDX names
	text     []byte   // the contents of the module's licence files
}

// write writes the bill of materials of a program to the file sbom, and the licence texts to the
// file licences.
func write(program, version, sbom, licences string) error {
	all, err := components(program)
	if err != nil {
		return err
	}
	own, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	text := bytes.NewBufferString("ostor is licensed under Apache-2.0. Its text comes first. The programs also " +
		"contain the modules\nbelow, with their licences.\n\n")
	text.Write(own)
	bom := cyclonedx.NewBOM()
	bom.Metadata = &cyclonedx.Metadata{Component: &cyclonedx.Component{BOMRef: "ostor", Name: "ostor", Version: version,
		Type: cyclonedx.ComponentTypeApplication, Licenses: named("Apache-2.0")}}
	var list []cyclonedx.Component

	// Add each module to the bill of materials and to the file of licences. Many modules have the
	// same licence text, which is written only once. The map "first" gives, for each text, the
	// first module that has it.
	first := map[string]string{}
	for _, c := range all {
		fmt.Fprintf(text, "\n\n==== %s %s (%s)\n\n", c.Path, c.Version, strings.Join(c.licences, ", "))
		if same, ok := first[string(c.text)]; ok {
			fmt.Fprintf(text, "The text is the same as for %s.\n", same)
		} else {
			first[string(c.text)] = c.Path
			text.Write(c.text)
		}
		url := "pkg:golang/" + c.Path + "@" + c.Version
		entry := cyclonedx.Component{BOMRef: url, PackageURL: url, Name: c.Path, Version: c.Version,
			Type: cyclonedx.ComponentTypeLibrary, Licenses: named(c.licences...)}
		// The module's hash from go.sum is "h1:" and a SHA-256 in base64. The standard library has
		// none.
		if sum, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(c.Sum, "h1:")); err == nil && len(sum) > 0 {
			entry.Hashes = &[]cyclonedx.Hash{{Algorithm: cyclonedx.HashAlgoSHA256, Value: hex.EncodeToString(sum)}}
		}
		list = append(list, entry)
	}
	bom.Components = &list
	var doc bytes.Buffer
	err = cyclonedx.NewBOMEncoder(&doc, cyclonedx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
	if err != nil {
		return err
	}
	if err := os.WriteFile(sbom, doc.Bytes(), 0o644); err != nil {
		return err
	}
	return os.WriteFile(licences, text.Bytes(), 0o644)
}

// named returns the licences with these SPDX names, in the form of CycloneDX.
func named(licences ...string) *cyclonedx.Licenses {
	var list cyclonedx.Licenses
	for _, id := range licences {
		list = append(list, cyclonedx.LicenseChoice{License: &cyclonedx.License{ID: id}})
	}
	return &list
}

// components returns the modules of a program and the standard library of Go, each with its
// licences.
func components(program string) ([]component, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}

	// Find the directory of each module: GOROOT for the standard library, and with go list for the
	// others.
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	dirs := map[string]string{"std": strings.TrimSpace(string(root))}
	all := []component{{Module: debug.Module{Path: "std", Version: strings.TrimPrefix(info.GoVersion, "go")}}}
	args := []string{"list", "-m", "-json=Path,Dir"}
	for _, m := range info.Deps {
		all = append(all, component{Module: *m})
		args = append(args, m.Path)
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var m struct{ Path, Dir string }
		if err := dec.Decode(&m); err != nil {
			return nil, err
		}
		dirs[m.Path] = m.Dir
	}
	for i := range all {
		if err := all[i].readLicences(dirs[all[i].Path]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// licencePrefixes are the beginnings of the names of files with licences or notices, in upper case.
var licencePrefixes = []string{"LICENSE", "LICENCE", "COPYING", "NOTICE", "EDL", "UNLICENSE"}

// readLicences reads the files in which a module has its licence and its notices.
func (c *component) readLicences(dir string) error {
	// dir is empty for a module that is not downloaded. The error then names the directory
	// "missing".
	files, err := os.ReadDir(cmp.Or(dir, "missing"))
	if err != nil {
		return fmt.Errorf("find the licence of %s: %w", c.Path, err)
	}
	for _, f := range files {
		name := strings.ToUpper(f.Name())
		beginsName := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if f.IsDir() || !slices.ContainsFunc(licencePrefixes, beginsName) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return err
		}
		c.text = append(append(c.text, bytes.TrimSpace(text)...), '\n')
		for _, m := range licensecheck.Scan(text).Match {
			if !slices.Contains(c.licences, m.ID) {
				c.licences = append(c.licences, m.ID)
			}
		}
	}
	if len(c.licences) == 0 {
		return fmt.Errorf("%s in %s has no licence that is known", c.Path, dir)
	}
	return nil
}
