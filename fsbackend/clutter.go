package fsbackend

import (
	"slices"
	"strings"
)

// clutter lists, in lower case, the names that file systems, storage appliances, desktops and tools
// put into directories without being asked.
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
	".gitkeep", ".keep", ".gitignore", ".placeholder", ".nobackup", "cachedir.tag", // marker files for tools
}

// IsClutter reports whether a name in a directory is one that a file system or a tool has put
// there, such as lost+found. A directory with only such names counts as empty. ostor never changes
// these files.
func IsClutter(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(clutter, name) ||
		strings.HasPrefix(name, "._") || // macOS stores extended attributes in such files.
		strings.HasPrefix(name, ".trash-") // Linux desktops make a trash folder for each user.
}
