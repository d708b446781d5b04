package config

import (
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/daemon"
	"ostor/internal/text/parse"
)

// The formats give # and $ a meaning, and secrets often contain these signs. The functions here
// compare what a parser returns with what the line says. The parser's value stays the value of the
// setting, because users and backups were made with it.

// written is a value as its line has it. It is zero if the parser's value is beyond doubt.
type written struct {
	// readings has what the author may have meant, the literal text first.
	readings []string
	// uncut is the value without its comment, if the parser has dropped a part of a word.
	uncut string
}

// noteWritten handles a setting whose value is in doubt. It follows loader.set.
func (l *loader) noteWritten(name string, v value) {
	switch {
	case name == "backup-passphrase" && v.readings != nil: // only the repository can decide
		l.config.UnclearPassphrase = &daemon.Unclear{Where: v.where(name), Readings: v.readings}
	case v.uncut == "":
	case name == "audit-token" && !reference.MatchString(v.uncut): // no receiver accepts a part of a token
		l.config.AuditToken = v.uncut
	default:
		l.warnings = append(l.warnings, warning{"a value is cut at # or $", v.where(name),
			"put it in single quotes to keep all of it, or remove the part that has no effect"})
	}
}

var (
	reference     = regexp.MustCompile(`^\$([A-Z0-9_]+|\{[A-Z0-9_]+\})$`)
	bareReference = regexp.MustCompile(`(?:^|[^\\])\$([A-Z0-9_]+)`)
	comment       = regexp.MustCompile(`(^|\s+)#(\s.*)?$|\s+#.*`)
	quotedValue   = regexp.MustCompile(`^(?:"(.*)"|'(.*)')(?:\s*#.*)?$`)
	lineEnds      = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)

// writtenVariable looks at the last line that sets a key. variables is the result of the parser.
func writtenVariable(text []byte, key string, variables map[string]string) (w written) {
	file := lineEnds.Replace(string(text))
	starts := regexp.MustCompile(`(?m)^\s*(export\s+)?`+regexp.QuoteMeta(key)+`(\s*=|:\s)`).FindAllStringIndex(file, -1)
	if starts == nil {
		return w
	}
	rest := file[starts[len(starts)-1][1]:]
	line, _, _ := strings.Cut(rest, "\n")
	line = parse.Trim(line)
	literal := line
	word := comment.ReplaceAllString(line, "")
	cut := strings.Contains(word, "#")
	inner := quotedValue.FindStringSubmatch(line)
	if inner != nil {
		literal = inner[1] + inner[2]
		word = inner[1] + inner[2]
		cut = false
	}
	parsed := parse.Trim(variables[key])
	bySystemd := parse.Trim(asSystemdReads(rest))
	if parsed == bySystemd || parsed != "" && reference.MatchString(word) || parsed == "" && word == "" {
		return w
	}
	for _, m := range bareReference.FindAllStringSubmatch(word, -1) {
		_, inFile := variables[m[1]]
		_, inEnvironment := os.LookupEnv(m[1])
		cut = cut || !inFile && !inEnvironment && parsed != word
	}
	w.readings = []string{literal, bySystemd, word}
	if cut {
		w.uncut = word
	}
	return w
}

// asSystemdReads returns the value that EnvironmentFile= finds at the start of a text. systemd has
// no comments after a value, and expands no variables.
func asSystemdReads(text string) string {
	var value []byte
	var quote byte
	for i, bare := 0, false; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0 && c == quote:
			quote = 0
		case c == '\\' && quote != '\'' && i+1 < len(text):
			i++
			if quote == '"' && !strings.Contains("\"\\`$\n", text[i:i+1]) {
				value = append(value, c)
			}
			bare = quote == 0
			if text[i] != '\n' {
				value = append(value, text[i])
			}
		case quote != 0:
			value = append(value, c)
		case c == '\n':
			return string(value)
		case !bare && (c == '"' || c == '\''):
			quote = c
		case bare || c != ' ' && c != '\t':
			value = append(value, c)
			bare = true
		}
	}
	return string(value)
}

// writtenYAML looks at a value without quotes. YAML drops a first word with &, and all from " #".
func writtenYAML(text []byte, n *yaml.Node) (w written) {
	lines := strings.Split(lineEnds.Replace(string(text)), "\n")
	if n.Kind != yaml.ScalarNode || n.Style != 0 || n.Line > len(lines) {
		return w
	}
	signs := []rune(lines[n.Line-1])
	line := parse.Trim(string(signs[min(n.Column-1, len(signs)):]))
	after, _ := strings.CutPrefix(line, n.Value)
	switch isNull := n.ShortTag() == "!!null"; {
	case n.Value == "" && len(line) > 1 && line[0] == '#' && line[1] != ' ':
		return written{readings: []string{line}, uncut: comment.ReplaceAllString(line, "")}
	case n.Value == "":
	case isNull:
		w.readings = []string{""} // ~ or null
	case n.Anchor != "", strings.HasPrefix(parse.Trim(after), "#"):
		w.readings = []string{line}
	}
	return w
}
