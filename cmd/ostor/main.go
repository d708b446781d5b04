// Command ostor serves S3 from a directory, with everything in one process: `ostor serve DIR`.
package main

import (
	"ostor/cmd/internal/serve"
	"ostor/internal/command"
)

func main() { command.Main(serve.Command()) }
