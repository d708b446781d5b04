package settings

import (
	"slices"
	"strings"

	"ostor/internal/base/invariant"
)

// Setting is a row of the table.
type Setting struct {
	Name string
	Type *Type
	// Default is written as people would write it. If it depends on the host, it is empty here, and
	// stands at the end of Help, in parentheses.
	Default string
	Range   Range    // of a number, a size or a duration
	Choices []string // of a text; nil = any
	// Example is a value for messages. Texts that name something need one.
	Example string
	// NamesFile says that servers read the file, so ostor cluster join makes sure that a host has
	// it.
	NamesFile bool
	// CanBeOff lets "off" and its like switch the feature off.
	CanBeOff bool
	// Needs names a setting that must have a value whenever this one has.
	Needs string

	Scope Scope
	// Equal says that all hosts should have the same value. ostor status names hosts that differ.
	Equal bool
	// EqualIf names another setting. Equal then holds only while some host has that one.
	EqualIf string
	// Reloads says that a change applies without a restart.
	Reloads bool
	// UsedBy has the servers that use the setting. They get a flag for it, unless NoFlag is set.
	UsedBy Programs
	// NoFlag is for secrets, which the list of processes would show, and for the variables of
	// images.
	NoFlag bool
	Hide   Hiding
	// SecretFor names the setting whose feature uses this secret. If the cluster has made that
	// setting and all its hosts have the secret, a host cannot join without the secret.
	SecretFor string

	// Help is one phrase without a capital or a full stop. A word in back quotes names the value.
	Help string
}

// Scope says where a setting can be made.
type Scope int

// The scopes.
const (
	// Host is for addresses, local directories, secrets, and whatever names a program to run. Such
	// a setting is made only by a flag, a variable or a file of the host.
	Host Scope = iota
	// Shared can also be made once for the whole cluster. A host's own value wins.
	Shared
	// SharedByCommand is Shared, but the management API and the console cannot change it. These
	// settings name files of the hosts, say where the hosts send secrets or data, or can destroy
	// backups and logs. An administrator's key must not be enough for that.
	SharedByCommand
	// Cluster is made only for the whole cluster. Its value is a whole number.
	Cluster
)

// Programs is a set of the programs that serve.
type Programs uint8

// The programs, by their commands.
const (
	Serve Programs = 1 << iota
	Agentd
	S3GW
	NS
	OS
	Cfgd
)

// These sets have all programs that run a part of ostor. An agent belongs to them, because it
// passes its settings on to its children.
const (
	Gateways      = Serve | Agentd | S3GW
	NameServers   = Serve | Agentd | NS
	ObjectServers = Serve | Agentd | OS
	Servers       = NameServers | ObjectServers
	Processes     = Servers | Gateways
)

// All returns all rows, ascending by name. Callers must not change them.
func All() []*Setting { return slices.Clone(sorted) }

var sorted = slices.SortedFunc(slices.Values(table), func(a, b *Setting) int {
	return strings.Compare(a.Name, b.Name)
})

// Where returns the rows for which a function such as [Setting.OfHost] is true, ascending by name.
func Where(fits func(*Setting) bool) []*Setting {
	return slices.DeleteFunc(All(), func(s *Setting) bool { return !fits(s) })
}

// UsedBy returns the settings of a program, ascending by name.
func UsedBy(program Programs) []*Setting {
	return Where(func(s *Setting) bool { return s.UsedBy&program != 0 })
}

// Find returns the row with a name, or nil.
func Find(name string) *Setting {
	at, found := slices.BinarySearchFunc(sorted, name, func(s *Setting, name string) int {
		return strings.Compare(s.Name, name)
	})
	if !found {
		return nil
	}
	return sorted[at]
}

// Get is Find for a name that stands in the program.
func Get(name string) *Setting {
	s := Find(name)
	invariant.Assert(s != nil, "there is no setting %s", name)
	return s
}

// Names returns the names of some rows.
func Names(rows []*Setting) []string {
	names := make([]string, len(rows))
	for i, s := range rows {
		names[i] = s.Name
	}
	return names
}

// OfHost reports whether a host can make the setting for itself.
func (s *Setting) OfHost() bool { return s.Scope != Cluster }

// OfCluster reports whether the setting can be made for the whole cluster.
func (s *Setting) OfCluster() bool { return s.Scope != Host }

// IsShared reports whether both a host and the cluster can make the setting.
func (s *Setting) IsShared() bool { return s.OfHost() && s.OfCluster() }

// IsOnlyForGateways reports whether the setting has no effect on a host without a gateway.
func (s *Setting) IsOnlyForGateways() bool { return s.UsedBy&(S3GW|NS|OS) == S3GW }

// HasFlag reports whether commands can take the setting as a flag.
func (s *Setting) HasFlag() bool { return s.OfHost() && !s.NoFlag }

// VariablePrefix begins the name of each variable.
const VariablePrefix = "OSTOR_"

// FromAgentVariable is set for the children of an agent that passes all its settings as variables.
// For them, an empty variable is a value too.
const FromAgentVariable = "_OSTOR_AGENT_SETTINGS"

// Variable returns the name of the setting's environment variable.
func (s *Setting) Variable() string { return VariablePrefix + Capitals(s.Name) }

var underscores = strings.NewReplacer("-", "_", ".", "_")

// Capitals returns a name as variables spell it.
func Capitals(name string) string { return strings.ToUpper(underscores.Replace(name)) }

// Meaning returns Help for a page or a table.
func (s *Setting) Meaning() string { return strings.ReplaceAll(s.Help, "`", "") }
