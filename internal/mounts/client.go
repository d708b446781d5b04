package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ostor/internal/base/mountinfo"
)

// mount is what this host shows about a mount.
type mount struct {
	mountinfo.Mount
	proc string // the path of the proc file system; tests replace it
}

// clientArguments returns the words in the command line of the FUSE program that serves the mount.
// Such a program does not pass its own options to the kernel, so only its command line shows them.
// The result is nil if this process cannot see the program, as in a container or a systemd unit.
//
// The words can contain passwords. Never print them.
func (m mount) clientArguments(program string) []string {
	files, _ := filepath.Glob(m.proc + "/[0-9]*/comm") // Glob fails only for an invalid pattern.
	for _, file := range files {
		// Check the name of the process first. Reading the command line of a process that hangs can
		// hang too.
		name, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(name), program) || !m.isOwner(file) {
			continue
		}
		line, err := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
		if err != nil {
			continue
		}
		words := splitWords(string(line))
		if m.isNamedIn(words) {
			return words
		}
	}
	return nil
}

// isOwner reports whether a file in /proc belongs to the user who has mounted m. Processes of other
// users do not count, because anybody can start a program of the same name with any arguments.
func (m mount) isOwner(file string) bool {
	info, err := os.Stat(file)
	return err == nil && m.Has(fmt.Sprintf("user_id=%d", info.Sys().(*syscall.Stat_t).Uid))
}

// isNamedIn reports whether the words of a command line name the mount point, with or without a
// trailing slash. A mount point with spaces spans several words.
func (m mount) isNamedIn(words []string) bool {
	line := " " + strings.Join(words, " ") + " "
	point := " " + strings.Join(splitWords(m.Point), " ")
	return strings.Contains(line, point+" ") || strings.Contains(line, point+"/ ")
}

// splitWords splits a command line into its arguments, and splits lists of options at their commas.
// It also splits at spaces, because a program that rewrites its command line to hide a password
// separates the arguments with spaces.
func splitWords(line string) []string {
	return strings.FieldsFunc(line, func(r rune) bool { return r == 0 || r == ' ' || r == ',' })
}

// optionValue returns the last value of a program's option, which may be written --NAME=VALUE,
// --NAME VALUE, -o NAME=VALUE or -oNAME=VALUE. It cannot tell a switch from an option with a value,
// so for a switch it returns the next word, if there is one.
func optionValue(words []string, name string) (value string, found bool) {
	for i, word := range slices.Backward(words) {
		key, value, hasValue := strings.Cut(word, "=")
		if strings.TrimLeft(key, "-") != name && key != "-o"+name {
			continue
		}
		if !hasValue && i+1 < len(words) {
			value = words[i+1]
		}
		return value, true
	}
	return "", false
}

// switchedOn returns a condition that is true if the FUSE program of a mount has an option, with
// any value except false or zero.
func switchedOn(program, option string) func(mount) bool {
	return func(m mount) bool {
		value, found := optionValue(m.clientArguments(program), option)
		// This matches numbers and durations such as 0, 0s and 0.0s.
		isZero := strings.HasPrefix(value, "0") && strings.Trim(value, "0.smh") == ""
		return found && value != "false" && !isZero
	}
}

// sshfsCaches reports whether an sshfs mount caches listings. That is so unless its command line
// turns the option dir_cache off, which sshfs 2 calls "cache".
func sshfsCaches(m mount) bool {
	words := m.clientArguments("sshfs")
	for _, option := range []string{"dir_cache", "cache"} {
		if value, _ := optionValue(words, option); value == "no" {
			return false
		}
	}
	return true
}
