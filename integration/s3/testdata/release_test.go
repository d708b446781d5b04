// TestConformanceOfReleases adds this file to the package conform of a release.

package conform

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestRelease(t *testing.T) {
	var s Site
	if err := json.Unmarshal([]byte(os.Getenv("CONFORM_SITE")), &s); err != nil {
		t.Fatal(err)
	}
	s.Run(t)
}

// runChangedCase runs a case, unless the next release has a case with the same name and steps.
func (s *Site) runChangedCase(t *testing.T, c testCase) {
	if hash, ok := hashOfCase(t.Name(), c.steps); ok {
		if err := os.WriteFile(filepath.Join(os.Getenv("CONFORM_CASES"), hash), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(os.Getenv("CONFORM_NEXT_CASES"), hash)); err == nil {
			t.SkipNow()
		}
	}
	s.runCase(t, c)
}

// hashOfCase returns a hash of all requests and expectations. A case that contains a function has
// no hash, because functions cannot be compared.
func hashOfCase(name string, steps []step) (hash string, ok bool) {
	h := sha256.New()
	fmt.Fprintln(h, name)
	for _, st := range steps {
		if st.prepare != nil {
			return "", false
		}
		fields := reflect.ValueOf(st)
		for i := range fields.NumField() {
			field := fields.Field(i)
			if field.IsZero() {
				continue // an earlier release may lack the field
			}
			fmt.Fprint(h, fields.Type().Field(i).Name)
			if value := reflect.Indirect(field); value.Kind() == reflect.String {
				fmt.Fprintln(h, value.Len(), value.String()) // quoting a large body is slow
			} else {
				fmt.Fprintf(h, "%#v\n", value)
			}
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)), true
}

var displayName = regexp.MustCompile("<DisplayName>[^<]*</DisplayName>")

// replyContains ignores display names, which 0.1.0 and 0.2.0 each show in their own way.
func replyContains(body, part string) bool {
	return strings.Contains(displayName.ReplaceAllString(body, ""), displayName.ReplaceAllString(part, ""))
}
