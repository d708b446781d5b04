package discovery

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// TestSettings checks the defaults of the settings, that each change makes a new epoch, and that an
// unknown key or an invalid value makes none.
func TestSettings(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	if s, err := LoadSettings(fsys); err != nil || s.Epoch != 0 || !s.On(SettingSigV2) || !s.On(SettingDefaultCORS) {
		t.Fatalf("before anything was set: %+v, %v", s, err)
	}
	for epoch, c := range []Setting{{SettingSigV2, "0"}, {SettingDefaultCORS, "0"}, {SettingSigV2, "1"},
		{SettingSigV2, "0"}, {SettingDefaultCORS, "1"}} {
		put, err := PutSettings(fsys, c)
		if err != nil || put.value(c.Key) != c.Value || int(put.Epoch) != epoch+1 {
			t.Fatalf("put %v: %+v, %v", c, put, err)
		}
		if s, err := LoadSettings(fsys); err != nil || s.value(c.Key) != c.Value || s.Epoch != put.Epoch {
			t.Fatalf("after %v: %+v, %v", c, s, err)
		}
	}

	// All lists the changed settings together with the defaults of the others.
	s, err := LoadSettings(fsys)
	want := []Setting{{SettingMaxCount, "100"}, {SettingMaxSize, "1000"}, {SettingGrow, "0"}, {SettingGrowAtOnce, "1"},
		{SettingAbandonedUploads, "0"},
		{SettingAnyClass, "0"}, {SettingBalance, "1"}, {SettingBlockPublic, "0"}, {SettingLogEvery, "300"},
		{SettingDefaultCORS, "1"},
		{SettingEncryption, "0"}, {SettingMaxEvents, "1000000"}, {SettingLifecycleDay, "86400"},
		{SettingLocalIssuers, "0"}, {SettingLocalTargets, "0"}, {SettingSelfService, "1"},
		{SettingMaxPolicies, "1000"}, {SettingMaxUsers, "1000"}, {SettingSigV2, "0"},
		{SettingUnsigned, "0"}, {SettingUsageDays, "92"}, {SettingUsage, "1"}}
	if err != nil || !slices.Equal(s.All(), want) {
		t.Errorf("%v, %v; want %v", s.All(), err, want)
	}
	if names, err := fsys.List(settingsDir); err != nil || len(names) != keptSettings {
		t.Errorf("files %v, %v: want %d", names, err, keptSettings)
	}
	// Unknown keys and invalid values are refused, and make no epoch.
	for _, c := range []Setting{{"ostor.sigv4.enabled", "0"}, {SettingSigV2, "of"}, {SettingSigV2, ""}, {"", "1"},
		{SettingBalance, "2"}, {SettingBalance, "-1"}, {"OS.max_size", "0"}, {"gen.paxos.lease_tout", "5000"}} {
		if _, err := PutSettings(fsys, c); !errors.Is(err, fault.Invalid) {
			t.Errorf("put %v: %v", c, err)
		}
	}
	if after, err := LoadSettings(fsys); err != nil || after.Epoch != s.Epoch {
		t.Errorf("what was refused left epoch %d, %v", after.Epoch, err)
	}
}

// TestUploadExpiry checks how long an abandoned upload stays, for several values of its setting and
// lengths of the lifecycle day. It also checks which values are refused.
func TestUploadExpiry(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	s, err := LoadSettings(fsys)
	if err != nil || s.UploadExpiry() != 0 || s.IsSet(SettingAbandonedUploads) {
		t.Fatalf("a new store has %+v, %v", s, err)
	}
	// day is the length of the lifecycle day in seconds. A day that is shorter than 86400 s
	// shortens the expiry in proportion. A value without a unit is in seconds too.
	for _, c := range []struct {
		value, day string
		want       time.Duration
	}{
		{"1d", "86400", 24 * time.Hour}, {"90m", "86400", 90 * time.Minute}, {"1", "86400", time.Second},
		{"3650d", "86400", MaxAbandonedUploads}, {"off", "86400", 0}, {"0", "86400", 0},
		{"1d", "3", 3 * time.Second}, {"12h", "3", 1500 * time.Millisecond}, {"1", "1", 12 * time.Microsecond},
	} {
		s, err := PutSettings(fsys, Setting{SettingAbandonedUploads, c.value}, Setting{SettingLifecycleDay, c.day})
		if err != nil || s.UploadExpiry() != c.want || !s.IsSet(SettingAbandonedUploads) {
			t.Errorf("%+v: got %s, %v", c, s.UploadExpiry(), err)
		}
	}
	for _, value := range []string{"on", "", "-1", "500ms", "1.5", "3651d"} {
		if _, err := PutSettings(fsys, Setting{SettingAbandonedUploads, value}); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// TestSettingsOfNewerProgram checks that a change of the settings preserves a setting that only a
// newer ostor knows.
func TestSettingsOfNewerProgram(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	newer := sampleSettings()
	newer.Epoch = 1
	if err := errors.Join(makeDir(fsys, settingsDir), createFile(fsys, settingsDir+"/"+epochName(1),
		newer.Append(nil))); err != nil {
		t.Fatal(err)
	}
	if _, err := PutSettings(fsys, Setting{SettingDefaultCORS, "0"}); err != nil {
		t.Fatal(err)
	}
	if s, err := LoadSettings(fsys); err != nil || s.value("ostor.later") != "x=y" || s.On(SettingSigV2) ||
		s.On(SettingDefaultCORS) {
		t.Errorf("%+v, %v", s, err)
	}
}

// TestDamagedSettings checks which settings count when the newest epoch is incomplete or damaged.
func TestDamagedSettings(t *testing.T) {
	t.Parallel()
	good := Settings{Epoch: 2, values: map[string]string{SettingSigV2: "0"}}.Append(nil)
	// write returns a store with valid settings in epoch 1, and the given bytes as the file of
	// epoch 2.
	write := func(epoch2 []byte) *memfs.FS {
		fsys := memfs.New()
		if _, err := PutSettings(fsys, Setting{SettingDefaultCORS, "0"}); err != nil {
			t.Fatal(err)
		}
		if err := createFile(fsys, settingsDir+"/"+epochName(2), epoch2); err != nil {
			t.Fatal(err)
		}
		return fsys
	}
	// An incomplete epoch never took effect. The next change takes the epoch after it.
	for n := range len(good) {
		fsys := write(good[:n])
		s, err := LoadSettings(fsys)
		if err != nil || s.Epoch != 1 || s.On(SettingDefaultCORS) || !s.On(SettingSigV2) {
			t.Fatalf("cut to %d bytes: %+v, %v", n, s, err)
		}
		s, err = PutSettings(fsys, Setting{SettingSigV2, "0"})
		if err != nil || s.Epoch != 3 ||
			s.On(SettingDefaultCORS) || s.On(SettingSigV2) {
			t.Fatalf("put after one cut to %d bytes: %+v, %v", n, s, err)
		}
	}
	// A complete epoch that is damaged may have forbidden something, so readers must not fall back
	// to an older epoch.
	bad := slices.Clone(good)
	bad[len(bad)/2] ^= 1
	fsys := write(bad)
	if s, err := LoadSettings(fsys); !errors.Is(err, fault.Corrupt) {
		t.Errorf("damaged: %+v, %v", s, err)
	}
	if s, err := PutSettings(fsys, Setting{SettingSigV2, "1"}); !errors.Is(err, fault.Corrupt) {
		t.Errorf("put over damaged ones: %+v, %v", s, err)
	}
}

// TestPutSettingsTogether changes two settings at the same time, with random delays, and checks
// that no change is lost.
func TestPutSettingsTogether(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	for run := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			fsys := faultfs.New(memfs.New(), seed+run)
			if err := makeDir(fsys, settingsDir); err != nil {
				t.Fatal(err)
			}
			fsys.Add(faultfs.Rule{Delay: time.Millisecond, Prob: 0.5})
			var work sync.WaitGroup
			for _, k := range []string{SettingDefaultCORS, SettingSigV2} {
				work.Go(func() {
					if _, err := PutSettings(fsys, Setting{k, "0"}); err != nil {
						t.Error(err)
					}
				})
			}
			work.Wait()
			if s, err := LoadSettings(fsys); err != nil || s.On(SettingDefaultCORS) || s.On(SettingSigV2) {
				t.Fatalf("seed %d: %+v, %v", seed+run, s, err)
			}
		})
	}
}

// TestTopologyFollowsSettings checks that a Topology adopts new settings at its next poll, and
// keeps them if a later epoch is damaged. A new Topology must refuse to start then.
func TestTopologyFollowsSettings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		mustCreate(t, fsys, 1, 1) // one name server and one object server
		tp, err := New((&network{}).options(fsys))
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		if !tp.Settings().On(SettingSigV2) {
			t.Error("off before it was set")
		}
		// after waits for the next poll, and checks whether signature version 2 is on.
		after := func(what string, sigV2 bool) {
			t.Helper()
			time.Sleep(1500 * time.Millisecond)
			synctest.Wait()
			if tp.Settings().On(SettingSigV2) != sigV2 {
				t.Errorf("%s: signature version 2 is %t", what, !sigV2)
			}
		}
		if _, err := PutSettings(fsys, Setting{SettingSigV2, "0"}); err != nil {
			t.Fatal(err)
		}
		after("switched off", false)

		// Epoch 2 is complete, but has a wrong checksum.
		if err := createFile(fsys, settingsDir+"/"+epochName(2),
			[]byte("ostor settings v1 crc32c 00000000\n{\n}\n")); err != nil {
			t.Fatal(err)
		}
		after("damaged", false)
		if _, err := New((&network{}).options(fsys)); !errors.Is(err, fault.Corrupt) {
			t.Errorf("a new one begins with damaged settings: %v", err)
		}
	})
}
