package main

import (
	"bytes"
	"html"
	"regexp"
	"strings"
	"testing"
)

// TestCommands checks which text the button "copy" takes from a block: all commands, and nothing
// else.
func TestCommands(t *testing.T) {
	const page = "```\n" + `host1# install ostor
each# cat >ostor.yaml <<'END'
# a comment
listen: 0.0.0.0:9000
END
host1# ostor-ctl status \
  --json
all is well
each# systemctl start ostor
# ostor apply \
  - <<'END'
buckets: [a]
END
1 created
` + "```\n"
	const want = `install ostor
cat >ostor.yaml <<'END'
# a comment
listen: 0.0.0.0:9000
END
ostor-ctl status \
  --json
systemctl start ostor
ostor apply \
  - <<'END'
buckets: [a]
END
`
	var b bytes.Buffer
	if err := markdown.Convert([]byte(page), &b); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	commands := regexp.MustCompile(`(?s)<span class="command">(.*?)</span>`)
	for _, m := range commands.FindAllStringSubmatch(b.String(), -1) {
		got.WriteString(html.UnescapeString(m[1]))
	}
	if got.String() != want {
		t.Errorf("the commands are\n%s\nwant\n%s", got.String(), want)
	}
}

func TestColumnsAlignWithoutInlineStyles(t *testing.T) {
	var b strings.Builder
	if err := markdown.Convert([]byte("| a | b |\n|:-:|--:|\n| 1 | 2 |\n"), &b); err != nil {
		t.Fatal(err)
	}
	if got := b.String(); strings.Contains(got, "style=") || !strings.Contains(got, `<td align="right">2`) {
		t.Errorf("the table is\n%s", got)
	}
}
