//go:build linux

package packages

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/version"
)

// TestVersions checks that packages, programs and manual pages have the version that make has
// built. dpkg and rpm must sort that version after all releases, and a development version before
// the next release.
func TestVersions(t *testing.T) {
	begin(t)
	want := os.Getenv("VERSION")
	next, isDevelopment := strings.CutSuffix(version.Number, "-dev")
	if !strings.HasPrefix(want, version.Number) {
		t.Skipf("make has VERSION=%s, not the version of the source", want)
	}
	m := newMachine(t, built(t, debFile), built(t, rpmFile))
	m.Run(installDeb(t)[0])
	for _, program := range strings.Fields(m.Run("cd /usr/bin && ls ostor*")) {
		contains(t, m.Run(program+" --version"), program+" version "+want)
		contains(t, m.Run("zgrep ^.TH /usr/share/man/man1/"+program+".1.gz"), want)
	}
	contains(t, onHost(t, "head", "-n", "20", built(t, "ostor-*-"+runtime.GOARCH+".cdx.json")), want)

	// Packages spell a development version with "~", which sorts before the release.
	packaged := strings.Replace(want, "-", "~", 1)
	contains(t, m.Run("dpkg-query --show ostor"), packaged)
	contains(t, m.Run("rpm --query --package "+rpmFile), "ostor-"+packaged+"-")

	// order lists the versions from the oldest to the newest. dpkg and rpm must agree with it.
	var order []string
	for _, r := range releases.All(t) {
		order = append(order, r.Version)
	}
	order = append(order, packaged)
	if isDevelopment {
		order = append(order, next)
	}
	for i := 1; i < len(order); i++ {
		m.Run("dpkg --compare-versions " + order[i-1] + " lt " + order[i])
		// rpm.vercmp returns -1 if its first argument is the older version.
		contains(t, m.Run(`rpm --eval '%{lua:print(rpm.vercmp("`+order[i-1]+`", "`+order[i]+`"))}'`), "-1")
	}
}

// TestImageVersion checks the tags and the label of the image.
func TestImageVersion(t *testing.T) {
	begin(t)
	e := newEngine(t)
	e.run("docker load -i " + built(t, imageFile))
	contains(t, e.run("docker image inspect --format '{{.Labels}}' ostor"),
		"org.opencontainers.image.version:"+strings.TrimPrefix(os.Getenv("VERSION"), "v"))
	contains(t, onHost(t, "tar", "-xOf", built(t, imageFile), "manifest.json"), `"ostor:`+version.Number+`"`)
}
