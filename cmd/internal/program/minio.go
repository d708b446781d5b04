package program

import (
	"slices"
	"strings"
)

// fromMinIO rewrites a command line that would start MinIO as "ostor server ...". It allows for
// three habits of MinIO: its image takes "minio" as a first argument, flags may come before the
// command, and long flags may have one dash. Other lines stay as they are.
func fromMinIO(line []string) []string {
	args := line[1:]
	if len(args) > 0 && args[0] == "minio" {
		args = args[1:]
	}
	// Find the command, which is the first argument that is neither a flag nor a flag's value.
	at := 0
	for ; at < len(args) && strings.HasPrefix(args[at], "-"); at++ {
		if slices.Contains([]string{"C", "config-dir", "S", "certs-dir"}, strings.TrimLeft(args[at], "-")) {
			at++ // Skip the value of the flag.
		}
	}
	if at >= len(args) || args[at] != "server" {
		return line
	}

	// Move the command to the front, and give long flags their second dash.
	line = slices.Concat([]string{line[0], "server"}, args[:at], args[at+1:])
	for i, arg := range line {
		name, _, _ := strings.Cut(arg, "=")
		if slices.Contains([]string{"-address", "-console-address", "-certs-dir", "-quiet", "-json"}, name) {
			line[i] = "-" + arg
		}
	}
	return line
}
