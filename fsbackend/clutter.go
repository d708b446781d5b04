package fsbackend

import (
	"slices"
	"strings"
)

// clutter are the names that file systems, storage appliances, desktops and tools put into
// directories on their own, in lower case.
var clutter = []string{
	"lost+found", ".snapshot", ".snapshots", "~snapshot", ".snap", ".zfs", ".ckpt", ".trashcan", // file systems
	"aquota.user", "aquota.group", ".vstorage.info",
	"@eadir", "@tmp", "#recycle", "#snapshot", // Synology
	"@recycle", "@recently-snapshot", ".@__thumb", ".streams", // QNAP
	".recycle", ".windows", // TrueNAS
	".ds_store", ".localized", ".fseventsd", ".spotlight-v100", ".trashes", ".temporaryitems", // macOS
	".documentrevisions-v100", ".metadata_never_index", ".appledouble", ".appledb", ".appledesktop",
	"$recycle.bin", "system volume information", "thumbs.db", "desktop.ini", // Windows
	".trash", ".directory", // Linux desktops
	".gitkeep", ".keep", ".gitignore", ".placeholder", ".nobackup", "cachedir.tag", // marks for tools
}

// IsClutter reports whether a name in a directory is nobody's data. A directory with only such
// names counts as empty. ostor never changes them.
func IsClutter(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(clutter, name) ||
		strings.HasPrefix(name, "._") || // attributes that macOS cannot store otherwise
		strings.HasPrefix(name, ".trash-") // one for each user of a desktop
}
