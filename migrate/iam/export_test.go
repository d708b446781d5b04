package iam

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// pack returns a zip file with files in the folder iam-assets. The arguments alternate between a
// name and its content.
func pack(t testing.TB, files ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		w, err := z.Create("iam-assets/" + files[i])
		if err == nil {
			_, err = w.Write([]byte(files[i+1]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestRead reads the exports of two releases of MinIO, and checks their numbers of service accounts
// and policies.
func TestRead(t *testing.T) {
	t.Parallel()
	// Each year names a folder of testdata, and comes with the number of service accounts in that
	// export.
	for year, keys := range map[string]int{"2022": 1, "2025": 8} {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		if err := errors.Join(z.AddFS(os.DirFS("testdata/"+year)), z.Close()); err != nil {
			t.Fatal(err)
		}
		e, err := Read(bytes.NewReader(b.Bytes()), int64(b.Len()))
		if err != nil || len(e.keys) != keys || len(e.policies) < 5 {
			t.Errorf("%s: %v", year, err)
		}
	}
}

// TestReadDamaged reads files that are no export, or are made to do harm.
func TestReadDamaged(t *testing.T) {
	t.Parallel()
	good := pack(t, "policies.json", "{}", "users.json", "{}")
	deep := strings.Repeat(`{"a":`, 100000)
	for name, tc := range map[string]struct {
		zip  []byte
		want string
	}{
		"nothing":        {nil, "no zip file"},
		"text":           {[]byte(`{"users":{}}`), "no zip file"},
		"half a file":    {good[:len(good)/2], "no zip file"},
		"another zip":    {pack(t, "data.txt", "x"), "mc admin cluster iam export"},
		"a file twice":   {pack(t, "users.json", "{}", "users.json", "{}"), "twice"},
		"no JSON":        {pack(t, "users.json", "secret-1"), "users.json in the export is damaged"},
		"a list":         {pack(t, "users.json", "[]"), "damaged"},
		"a wrong type":   {pack(t, "users.json", `{"alice":{"secretKey":12345678}}`), "wrong type"},
		"a user twice":   {pack(t, "users.json", `{"a":{"status":"disabled"},"a":{}}`), `"a" is given twice`},
		"a wrong status": {pack(t, "users.json", "\ufeff"+`{"a":{"status":"disablid"}}`), "none of enabled"},
		"nested values":  {pack(t, "policies.json", deep), "damaged"},
	} {
		_, err := Read(bytes.NewReader(tc.zip), int64(len(tc.zip)))
		// The error must not quote the secrets in the input.
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tc.want) ||
			strings.Contains(err.Error(), "12345678") || strings.Contains(err.Error(), "secret-1") {
			t.Errorf("%s: %v", name, err)
		}
	}

	// The size is limited both before and after unpacking.
	if _, err := Read(bytes.NewReader(nil), maxBytes+1); !errors.Is(err, fault.Invalid) {
		t.Error(err)
	}
	bomb := pack(t, "users.json", strings.Repeat(" ", 1<<20))
	z, err := zip.NewReader(bytes.NewReader(bomb), int64(len(bomb)))
	if err != nil {
		t.Fatal(err)
	}
	z.File[0].UncompressedSize64 = 1 // the zip file lies about the size
	if b, err := unpack(z.File[0], 1<<10); !errors.Is(err, fault.Invalid) {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}
